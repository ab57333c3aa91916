/** Checks that a path still leads to its LUN. An array can give a LUN's number to another LUN, and the kernel does not notice. */
import { inquiry } from 'node-iscsi-initiator';
import { inquiryStrings, scsiIdentity } from '../../scsi/udev-id.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { send } from './commands.ts';
import type { LunPath } from './lun-path.ts';

/** Bytes of a page that udev uses for an id. */
const length = 254;

/**
 * Asks a path for its SCSI id. Does nothing for a path without an expected id.
 *
 * @throws PluginError `LunReplaced` if a path in use leads to another LUN; `LunSilent` if another path cannot prove its id.
 */
export async function requireSameLun(path: LunPath): Promise<void> {
  const { name, scsiId } = path;
  if (scsiId === undefined) return;
  const found = await askScsiId(path, scsiId);
  if (found === scsiId) return;
  if (found === undefined)
    throw new PluginError('LunSilent', `The LUN does not report its SCSI id (${name}).`);
  throw new PluginError(
    path.isInUse ? 'LunReplaced' : 'LunSilent',
    `The path ${name} leads to the LUN ${found}, and not to ${scsiId}. Map the LUN as before on the array.`,
  );
}

export function isReplaced(error: unknown): error is PluginError {
  return error instanceof PluginError && error.name === 'LunReplaced';
}

/** Reads the page that the expected id comes from. A port that lacks this page would otherwise look like another LUN. */
async function askScsiId(path: LunPath, expected: string): Promise<string | undefined> {
  const isSerial = expected.startsWith('S');
  const page = await read(path, isSerial ? 0x80 : 0x83);
  if (page === undefined) return undefined;
  // Only these two kinds of ids contain the vendor and the product.
  const standard = isSerial || expected.startsWith('0') ? await read(path) : new Uint8Array();
  if (standard === undefined) return undefined;
  const strings = inquiryStrings(standard);
  return (isSerial ? scsiIdentity(undefined, page, strings) : scsiIdentity(page, undefined, strings))?.id;
}

async function read(path: LunPath, page?: number): Promise<Uint8Array | undefined> {
  const { status, data } = await send(path, inquiry(length, page), { dataIn: length });
  // The first byte is 0 for a connected disk. A port without the LUN sets it, and may send the data of LUN 0.
  return status === 0 && data[0] === 0 ? data : undefined;
}
