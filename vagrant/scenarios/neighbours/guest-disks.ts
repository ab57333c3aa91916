/** A guest has a RAID member or a volume group on its disk, and dom0 must not notice. */
import { strict as assert } from 'node:assert';
import type { Stage } from '../scenario.ts';
import type { Host } from '../support/host.ts';
import { activate, type ImageFormat, type Sr } from '../support/sr.ts';
import { createVolume } from '../support/temporary-sr.ts';

const timeout = 240_000;
const group = 'of_a_guest';

/** A guest has its own settings of LVM, and its own device for the disk. The wipefs of dom0 would not look into the disk. */
const makeGroup = `dd if=/dev/zero of="$1" bs=1M count=1 oflag=direct status=none
dmsetup create guest --table "0 $(blockdev --getsz "$1") linear $(readlink -f "$1") 0"
settings=$(mktemp -d); trap 'rm -r "$settings"; udevadm settle; dmsetup remove --retry guest' EXIT
LVM_SYSTEM_DIR=$settings vgcreate --quiet --devices /dev/mapper/guest ${group} /dev/mapper/guest
udevadm trigger --action=change "$(readlink -f "$1")"`;
const makeArray = `mdadm --quiet --create /dev/md/guest --run --homehost=guest --level=1 --raid-devices=2 "$1" missing
udevadm settle; mdadm --quiet --stop /dev/md/guest`;

/** The SR is attached on the first host. */
export async function hideGuestDisks({ host, step }: Stage, sr: Sr, format: ImageFormat): Promise<void> {
  const dom0 = host(1);
  const volume = await createVolume(dom0, sr, 'of a guest', 64);
  await step(`a guest with RAID, and then with LVM, on a ${format} disk`, async () => {
    const before = await activate(dom0, volume, '3');
    try {
      await dom0.sh(makeArray, [before.device], { timeout });
    } finally {
      await stopArrays(dom0);
      await before.deactivate();
    }
    const disk = await activate(dom0, volume, '4');
    const noticed: string[] = [];
    try {
      noticed.push(...(await seenByUdev(dom0, disk.device)), ...(await stopArrays(dom0)));
      await dom0.sh(makeGroup, [disk.device], { timeout });
      noticed.push(...(await seenByUdev(dom0, disk.device)));
      const shown = (await readByLvm(dom0)).find(({ volumeGroup }) => volumeGroup === group);
      if (shown !== undefined) noticed.push(`LVM shows the guest's volume group on ${shown.device}`);
    } finally {
      await disk.deactivate();
    }
    assert(noticed.length === 0, noticed.join('; '));
    return 'udev, mdadm and LVM of dom0 see neither';
  });
}

async function seenByUdev(dom0: Host, device: string): Promise<readonly string[]> {
  const said = await dom0.sh(
    'udevadm settle; udevadm info --query=property "$(readlink -f "$1")"',
    [device],
    {
      timeout,
    },
  );
  return (said.match(/^ID_FS_TYPE=.+/gm) ?? []).map((line) => `udev has read ${line}`);
}

/** Stops the arrays of dom0, because they would hold the disk, and describes each. */
async function stopArrays(dom0: Host): Promise<readonly string[]> {
  const said = await dom0.sh(
    'udevadm settle; cat /proc/mdstat 2>/dev/null || exit 0; mdadm --quiet --stop --scan',
    [],
    { timeout },
  );
  return (said.match(/^md\d+ : .*/gm) ?? []).map((line) => `dom0 has assembled ${line}`);
}

/** Each command of LVM waits for a device that it reads, and the SR's device is suspended while its host may be fenced. */
export async function hideDeviceOfSr({ host, step }: Stage, { uuid }: Sr): Promise<void> {
  const dom0 = host(1);
  await step('LVM beside the SR', async () => {
    const source = await dom0.sh('readlink -f "$(findmnt --noheadings --output SOURCE "$1")"', [
      dom0.mountPoint(uuid),
    ]);
    assert.match(source, /^\/dev\/dm-/, 'the SR has no device that can be suspended');
    const read = await readByLvm(dom0);
    assert(!read.some(({ device }) => device === source.trim()), `LVM reads the SR's ${source.trim()}`);
    return `does not read ${source.trim()}`;
  });
}

/** Lists the devices that LVM reads, with the settings of a member or of the coordinator. */
async function readByLvm(dom0: Host): Promise<readonly { device: string; volumeGroup: string }[]> {
  const script = `for settings in /etc/lvm /etc/lvm/master; do
    LVM_SYSTEM_DIR=$settings pvs --all --noheadings --options pv_name,vg_name
  done | while read -r device group; do echo "$(readlink -f "$device") $group"; done`;
  const read = (await dom0.sh(script, [], { timeout })).split('\n').map((line) => {
    const [device = '', volumeGroup = ''] = line.split(' ');
    return { device, volumeGroup };
  });
  assert.equal(
    read.filter(({ device }) => device === '/dev/vda').length,
    2,
    "LVM misses the host's own disk",
  );
  return read;
}
