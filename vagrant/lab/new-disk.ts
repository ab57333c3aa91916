/** Attaches a disk to a running machine of the lab, with any kernel. */
import type { AttachDiskOptions, Disk, Machine } from '../lib/index.ts';

/** A disk, and its block device in the machine. */
export interface NewDisk {
  readonly disk: Disk;
  readonly device: string;
}

/** Attaches a disk, and waits for its block device. */
export async function attachNewDisk(
  machine: Machine,
  options: AttachDiskOptions & { readonly serial: string },
): Promise<NewDisk> {
  const disk = await machine.attachDisk(options);
  const device = `/dev/disk/by-id/virtio-${options.serial}`;
  // Linux 4.19 announces a disk before it shows the serial number, so udev can miss the link.
  const script = 'until [ -e "$1" ]; do udevadm trigger --sysname-match="vd[b-z]"; sleep 1; done';
  await machine.exec(['sh', '-c', script, 'sh', device], { timeout: 90_000 });
  return { disk, device };
}
