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
  // Linux 4.19 sometimes misses a new disk, so rescan after 10 s. An earlier rescan could meet the kernel's own.
  const script =
    'until [ -e "$1" ]; do sleep 0.5; [ $((tries += 1)) -lt 20 ] || echo 1 >/sys/bus/pci/rescan; done';
  await machine.exec(['sh', '-c', script, 'sh', device], { timeout: 90_000 });
  return { disk, device };
}
