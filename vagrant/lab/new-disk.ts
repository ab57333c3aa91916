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
  // Linux 4.19 sometimes misses a new disk, so rescan until it appears.
  const script = 'until [ -e "$1" ]; do echo 1 >/sys/bus/pci/rescan; sleep 0.2; done';
  await machine.exec(['sh', '-c', script, 'sh', device], { timeout: 90_000 });
  return { disk, device };
}
