/** The I/O scheduler of a disk's NBD or loop device. */
import { writeFileSync } from 'node:fs';
import { log } from '../../src/posix/log.ts';
import { readText } from '../../src/proc.ts';
import { messageOf } from '../../src/text/error-message.ts';

/**
 * Lets requests go straight to the driver. The guest has sorted them already, and a scheduler costs NBD a tenth of the speed of small
 * requests. Linux 4.19 gives one to loop devices, too. Larger requests and socket buffers gain nothing.
 *
 * @param device such as `nbd3`.
 */
export function dropScheduler(device: string): void {
  const file = `/sys/block/${device}/queue/scheduler`;
  try {
    // The change waits for the kernel's other processors, so it is made only once for each device.
    if (/\[(?!none\])/.test(readText(file) ?? '')) writeFileSync(file, 'none');
  } catch (error) {
    log('warning', `/dev/${device} keeps its I/O scheduler: ${messageOf(error)}`);
  }
}
