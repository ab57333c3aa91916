/** Programs that look at all disks have the LUN's multipath map open while its SR leaves the host. */
import { strict as assert } from 'node:assert';
import { type LunName, scsiId } from '../../lab/target.ts';
import type { Stage } from '../scenario.ts';
import type { Host } from '../support/host.ts';
import { attachSr, detachSr, type Sr } from '../support/sr.ts';

/** Opens the map $1 under the name $2. Closes it $3 seconds after the SR's own device has gone. */
const scan = `holders=/sys/block/$(basename "$1")/holders
exec 3<"$1"; printf %s "$2" >/proc/$$/comm; systemd-notify --ready
while [ -n "$(ls "$holders" 3<&-)" ]; do sleep 0.2 3<&-; done; sleep "$3" 3<&-`;
const unit = 'lab-scan.service';

/** The SR is attached nowhere. */
export async function detachBesideScans({ host, step, target }: Stage, sr: Sr, lun: LunName): Promise<void> {
  const dom0 = host(1);
  const id = scsiId(await target.lun(lun));
  const attachAndScan = async (program: string, seconds: string): Promise<void> => {
    await attachSr([dom0], sr);
    await startFakeScan(dom0, id, program, seconds);
  };
  const detach = async (): Promise<void> => {
    await detachSr([dom0], sr);
    assert.deepEqual(await dom0.paths(id), [], 'paths of the LUN are left');
  };

  await dom0.exec(['systemctl', 'start', 'multipathd.service']);
  try {
    for (const program of ['systemd-udevd', 'lvs']) {
      await step(`SR.detach while a fake ${program} has the map open for a moment`, async () => {
        await attachAndScan(program, '3');
        await detach();
        return 'the first call removes the LUN';
      });
    }
    await step('SR.detach while a program keeps the map open', async () => {
      await attachAndScan('backup', 'infinity');
      const { params, message } = await dom0.refusal('SR.detach', { sr: sr.uuid });
      assert.equal(params[0], 'DeviceInUse', message);
      assert.match(message, /process \d+ \(backup\)/);
      await dom0.exec(['systemctl', 'stop', unit]);
      await detach();
      return 'refused with its name; the call succeeds after its end';
    });
  } finally {
    await dom0.sh('systemctl stop "$1" || true', [unit]);
    await detachSr([dom0], sr);
    await dom0.exec(['systemctl', 'stop', 'multipathd.socket', 'multipathd.service']);
  }
}

/** Returns once the map is open. */
async function startFakeScan(dom0: Host, id: string, program: string, seconds: string): Promise<void> {
  await dom0.sh(
    `printf '%s\\n' "$1" >/run/lab-scan
    map=/dev/$(dmsetup info --columns --noheadings --options blkdevname --uuid "mpath-$3")
    systemd-run --quiet --collect --unit="$2" --service-type=notify --property=NotifyAccess=all sh /run/lab-scan "$map" "$4" "$5"`,
    [scan, unit, id, program, seconds],
  );
}
