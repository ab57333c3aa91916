/** The SCSI id of a disk, from the kernel's memory or from the disk itself. */
import { inquiryStrings, type ScsiIdentity, scsiIdentity } from '../udev-id.ts';
import { isCommandError, run } from './host-command.ts';
import { type Disk, readDiskPage, readDiskStrings } from './sysfs.ts';

/** Milliseconds for one command to a disk. */
const timeout = 10_000;
/** Exit codes of sg3_utils: illegal request, unknown command, a page that the disk does not list, and an answer with another page. */
const noSuchPage = [5, 9, 83, 97];

/** The SCSI id that the kernel remembers. The disk may have become another LUN since. */
export function rememberedId(disk: Disk): string | undefined {
  return rememberedIdentity(disk)?.id;
}

/** The remembered id with its basis; undefined if the disk has none. */
export function rememberedIdentity(disk: Disk): ScsiIdentity | undefined {
  const strings = readDiskStrings(disk);
  const identity = scsiIdentity(readDiskPage(disk, '83'), undefined, strings);
  return identity ?? scsiIdentity(undefined, readDiskPage(disk, '80'), strings);
}

/**
 * Asks a disk for its SCSI id.
 *
 * @param device such as `/dev/sdb`.
 * @returns undefined if the disk has none.
 * @throws CommandError if the disk does not answer.
 */
export async function askId(device: string): Promise<string | undefined> {
  const [inquiry, page83] = await Promise.all([ask(device, []), askPage(device, '83')]);
  const strings = inquiryStrings(inquiry);
  const identity = scsiIdentity(page83, undefined, strings);
  if (identity !== undefined) return identity.id;
  const page80 = await askPage(device, '80');
  return scsiIdentity(undefined, page80, strings)?.id;
}

/** Undefined if the disk says that it has no such page. After any other error, the disk may have it. */
async function askPage(device: string, page: '80' | '83'): Promise<Uint8Array | undefined> {
  try {
    return await ask(device, [`--page=0x${page}`]);
  } catch (error) {
    if (isCommandError(error) && noSuchPage.includes(error.exitCode ?? 0)) return undefined;
    throw error;
  }
}

async function ask(device: string, args: readonly string[]): Promise<Uint8Array> {
  const { stdout } = await run('sg_inq', ['--raw', ...args, device], { timeout, encoding: 'hex' });
  return Buffer.from(stdout, 'hex');
}
