/**
 * Keeps dom0 from reading a guest's loop and NBD devices. Other programs use such devices too, so a name does not
 * tell which are ours. Each of ours has a link here, from before it gets its data until it is free. udev's rule
 * (packaging/carried/11-gfs2-iscsi-sr.rules) and LVM's filter (packaging/package/hide-disks) look for these links.
 */
import { mkdirSync, rmdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { listFolder, readText } from '../../src/proc.ts';

const root = '/dev/gfs2-sr-hidden';

/**
 * Hides some devices of a disk, and shows its other ones again.
 *
 * @param devices names of the kernel, such as `loop3`.
 */
export function hideDevices(key: string, devices: readonly string[]): void {
  const folder = join(root, key);
  const names = devices.flatMap(withPartitions);
  const present = listFolder(folder);
  for (const name of new Set(names)) if (!present.includes(name)) link(folder, name);
  for (const name of present) if (!names.includes(name)) rmSync(join(folder, name), { force: true });
}

/** Hides a device beside the others of a disk. */
export function hideDevice(key: string, device: string): void {
  for (const name of withPartitions(device)) link(join(root, key), name);
}

/** Shows one device of a disk again. Call this after it is free. */
export function unhideDevice(key: string, device: string): void {
  for (const name of withPartitions(device)) rmSync(join(root, key, name), { force: true });
}

/** Shows all devices of a disk again. Call this after they are free. */
export function unhideDevices(key: string): void {
  rmSync(join(root, key), { recursive: true, force: true });
  try {
    rmdirSync(root);
  } catch {
    // Other disks still run.
  }
}

/** The kernel makes partitions at any time, if another program has loaded the module with max_part. */
function withPartitions(device: string): readonly string[] {
  const minors = Number(readText(`/sys/block/${device}/range`) ?? 1);
  return Array.from({ length: minors }, (_, index) => (index === 0 ? device : `${device}p${index}`));
}

function link(folder: string, name: string): void {
  for (;;) {
    try {
      mkdirSync(folder, { recursive: true, mode: 0o755 });
      symlinkSync(`/dev/${name}`, join(folder, name));
      return;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EEXIST') return;
      // The call of another disk has just removed the empty root.
      if (code !== 'ENOENT') throw error;
    }
  }
}
