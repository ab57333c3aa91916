/** A VM can be shut down although its disk does not answer. */
import assert from 'node:assert/strict';
import { eventually } from '../../../vagrant/scenarios/support/eventually.ts';
import type { Guest } from '../guest.ts';
import { type Host, within } from '../pool.ts';
import type { Step } from '../step.ts';

/** The process of the only running disk of a host. */
const findProcess = 'pid=$(pgrep -f "[q]emu-storage-daemon.*/run/sr-mount/$1/")';

/** Waits until the guest's next request waits in its device, and answers that device. */
async function awaitRequest(guest: Guest): Promise<string> {
  const { host, domain } = await guest.running();
  const numbers = await host.run(['cat', `/sys/bus/xen-backend/devices/vbd-${domain}-51712/physical_device`]);
  const device = `/sys/dev/block/${numbers
    .split(':')
    .map((part) => Number.parseInt(part, 16))
    .join(':')}`;
  await eventually('a request waits', { within: within / 4, every: 2 }, async () =>
    assert.match(await host.run(['cat', `${device}/inflight`]), /[1-9]/),
  );
  return device;
}

async function awaitIdle(host: Host, device: string): Promise<void> {
  await eventually('the requests of the guest end', { within: 120, every: 2 }, async () =>
    assert.doesNotMatch(await host.sh('cat "$1/inflight" 2> /dev/null || true', device), /[1-9]/),
  );
}

export const stuckDisks: readonly Step[] = [
  {
    name: 'dead-disk',
    title: "the disk's process is killed during a request, and the guest is shut down and started",
    async run(stage) {
      const [guest, sr] = [await stage.guest(), await stage.sr()];
      const { host } = await guest.running();
      assert.equal(await host.sh(`${findProcess}; cat /proc/$pid/oom_score_adj`, sr), '-900');
      await host.sh(`${findProcess}; kill -STOP $pid`, sr);
      const device = await awaitRequest(guest).finally(() => host.sh(`${findProcess}; kill -KILL $pid`, sr));
      await awaitIdle(host, device);
      await guest.xe('vm-shutdown', {}, '--force');
      await guest.start(host);
    },
  },
  {
    name: 'stalled-storage',
    title: "the guest is shut down while its storage hangs, and does not block Xen's devices",
    async run(stage) {
      const [guest, sr] = [await stage.guest(), await stage.sr()];
      const { host } = await guest.running();
      const freeze = (how: string): Promise<string> =>
        host.sh(`dmsetup ${how} "$(findmnt -n -o SOURCE "/run/sr-mount/$1")"`, sr);
      await freeze('suspend --nolockfs');
      let shutdown: Promise<unknown> | undefined;
      try {
        const device = await awaitRequest(guest);
        // Its deactivate waits for the storage.
        shutdown = guest.xe('vm-shutdown', {}, '--force');
        shutdown.catch(() => {});
        await awaitIdle(host, device);
        assert.doesNotMatch(await host.run(['ps', '-o', 'stat=', '-C', 'xenwatch']), /D/, 'xenwatch waits.');
      } finally {
        await freeze('resume');
        await shutdown;
      }
      await guest.start(host);
    },
  },
];
