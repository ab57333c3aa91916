/** A VM can be shut down although its disk does not answer. These steps need multipathd, whose map they suspend. */
import assert from 'node:assert/strict';
import { eventually } from '../../../vagrant/scenarios/support/eventually.ts';
import type { Guest } from '../guest.ts';
import { type Host, within } from '../pool.ts';
import type { Stage } from '../stage.ts';
import type { Step } from '../step.ts';

/** The process of the only running disk of an SR. */
const findProcess = 'pid=$(pgrep -f "[q]emu-storage-daemon.*/run/sr-mount/$1/")';

const inFlight = (host: Host, device: string): Promise<string> => host.run(['cat', `${device}/inflight`]);

/** Runs an action while a request of the guest waits for the storage. The action gets the guest's device in /sys. */
async function whileStalled(
  stage: Stage,
  guest: Guest,
  action: (device: string) => Promise<void>,
): Promise<void> {
  const [sr, { host, domain }] = [await stage.sr(), await guest.running()];
  const numbers = await host.run(['cat', `/sys/bus/xen-backend/devices/vbd-${domain}-51712/physical_device`]);
  const device = `/sys/dev/block/${numbers
    .split(':')
    .map((part) => Number.parseInt(part, 16))
    .join(':')}`;
  // The monitor would resume the device above the map.
  const map = await host.sh('cat /sys/dev/block/$(mountpoint -d "/run/sr-mount/$1")/slaves/*/dm/name', sr);
  await host.run(['dmsetup', 'suspend', '--nolockfs', map]);
  try {
    await eventually('a request waits', { within: within / 4, every: 2 }, async () =>
      assert.match(await inFlight(host, device), /[1-9]/),
    );
    await action(device);
  } finally {
    await host.run(['dmsetup', 'resume', map]);
  }
}

/** Waits until a back end is gone. Its device must have no request then. */
const followBackEnd = `# a request has outlasted its back end, or that stays
for try in $(seq 300); do
  [ -e "$1" ] || { ! grep -q '[1-9]' "$2/inflight"; exit; }
  sleep 1
done
exit 1`;

export const stuckDisks: readonly Step[] = [
  {
    name: 'dead-disk',
    title: "the disk's process is killed during a request, and the guest is shut down and started",
    async run(stage) {
      const [guest, sr] = [await stage.guest(), await stage.sr()];
      const { host } = await guest.running();
      assert.equal(await host.sh(`${findProcess}; cat /proc/$pid/oom_score_adj`, sr), '-900');
      let device = '';
      await whileStalled(stage, guest, async (stalled) => {
        device = stalled;
        await host.sh(`${findProcess}; kill -KILL $pid`, sr);
      });
      await eventually('the request fails', { within: 60, every: 2 }, async () =>
        assert.doesNotMatch(await inFlight(host, device), /[1-9]/),
      );
      await guest.xe('vm-shutdown', {}, '--force');
      await guest.start(host);
    },
  },
  {
    name: 'stalled-storage',
    title: "a guest with a waiting discard is shut down while its storage hangs, and frees Xen's devices",
    async run(stage) {
      const guest = await stage.guest();
      const { host, domain } = await guest.running();
      let shutdown = Promise.resolve('');
      try {
        await host.run(['xenstore-write', `/local/domain/${domain}/data/question`, 'trim']);
        await whileStalled(stage, guest, async (device) => {
          // Its deactivate waits for the storage.
          shutdown = guest.xe('vm-shutdown', {}, '--force');
          shutdown.catch(() => {});
          await host.sh(
            followBackEnd,
            `/sys/bus/xen-backend/devices/vbd-${domain}-51712/physical_device`,
            device,
          );
        });
        await shutdown;
      } finally {
        // It has destroyed its count.
        await stage.removeGuests('qcow2');
      }
    },
  },
];
