/** The filesystem of a new SR. */

import { writeDevice } from '../../../scsi/disks/device-io.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import { commonFormat } from '../../layout/gfs2-format.ts';
import { journalCount, journalSize } from '../../layout/journals.ts';

/** Milliseconds. mkfs.gfs2 writes every block of every journal. */
const mkfsTimeout = 900_000;
const discardTimeout = 120_000;

/** A discard skips this part, because it has the label and the superblock. */
const headLength = 1_048_576;
/** GPT and MD RAID keep copies of their headers in this part. */
const tailLength = 262_144;

/**
 * Wipes the headers by which other programs recognise old content: before the label, and at the end.
 *
 * @param size of the device, in bytes.
 * @param before bytes at the start to wipe.
 */
export async function clearTraces(device: string, size: bigint, before: number): Promise<void> {
  await writeDevice(device, 0, new Uint8Array(before));
  const end = Number((size / 4096n) * 4096n);
  await writeDevice(device, end - tailLength, new Uint8Array(tailLength));
}

/** Frees the old content on the array, if the array supports that. */
export async function discard(device: string): Promise<void> {
  const { run } = await import('../../../src/commands/run.ts');
  await run('blkdiscard', ['-o', String(headLength), device], { timeout: discardTimeout }).catch(() => {});
}

/**
 * Makes a gfs2 in the format that the kernels of all hosts know, because newer formats have no advantage for
 * images. The last write of mkfs.gfs2 clears the first 64 KiB and writes the superblock behind them (seen
 * with gfs2-utils 3.5). So the label remains until that write, and is gone after it.
 *
 * @param size of the device, in bytes.
 * @throws PluginError `MkfsFailed`.
 */
export async function makeFilesystem(
  device: string,
  { lockTable, uuid, size }: { readonly lockTable: string; readonly uuid: string; readonly size: bigint },
): Promise<void> {
  const args = [
    ...['-K', '-O', '-q', '-p', 'lock_dlm', '-t', lockTable, '-U', uuid],
    ...['-j', String(journalCount), '-J', String(journalSize(size)), device],
  ];
  const { run } = await import('../../../src/commands/run.ts');
  // mkfs.gfs2 must die with this process, because it would overwrite the work of the next call.
  const make = (more: readonly string[]): Promise<unknown> =>
    run('mkfs.gfs2', [...more, ...args], { timeout: mkfsTimeout, diesWithUs: true });
  try {
    await make(['-o', `format=${commonFormat}`]).catch(async (error: Error) => {
      // An older mkfs.gfs2 does not have this option, and has not written anything yet. Its only format is
      // the common one.
      if (!/option.*format/i.test(error.message)) throw error;
      await make([]);
    });
  } catch (error) {
    throw new PluginError(
      'MkfsFailed',
      `No filesystem could be made on ${device}: ${(error as Error).message.replace(/\.$/, '')}; see the kernel's log, and that gfs2-utils is installed.`,
      { cause: error },
    );
  }
}
