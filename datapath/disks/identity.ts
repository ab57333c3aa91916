/**
 * The identity that a guest sees of its disk. xenopsd writes the `extra` of a XenDisk to xenstore, below
 * `sm-data`. The PV drivers of Windows answer SCSI inquiries from there. The form is that of sm (scsiutil.py),
 * so a guest sees the same kind of disk on both. But sm encodes the codes of the pages as UTF-8 by mistake, which
 * shifts their content by one byte. These pages are valid.
 */
import { nameBasedUuid } from '../../src/uuid.ts';
import type { Implementation } from './driver.ts';
import type { FileUri } from './file-uri.ts';

/** The namespace of disks that are no volumes. Guests remember the result, so it must never change. */
const namespace = '6f0c1d52-8a3e-4b7c-9d41-2e5a7c90b3f8';

/** Adds a disk's identity to the implementations that guests use. */
export function withIdentity(disk: FileUri, all: readonly Implementation[]): readonly Implementation[] {
  const identity = identityOf(disk.identity ?? disk.disk ?? nameBasedUuid(namespace, disk.path));
  return all.map((each) => (each[0] === 'XenDisk' ? ['XenDisk', { ...each[1], extra: identity }] : each));
}

function identityOf(uuid: string): Readonly<Record<string, string>> {
  // One descriptor: in ASCII, of the type "T10 vendor ID".
  const descriptor = withHeader([0x02, 0x01], Buffer.from(`XENSRC  ${uuid} `));
  return {
    'vdi-uuid': uuid,
    'scsi/0x12/0x80': withHeader([0, 0x80], Buffer.from(`${uuid.slice(0, 16)}  `)).toString('base64'),
    'scsi/0x12/0x83': withHeader([0, 0x83], descriptor).toString('base64'),
  };
}

/** Pages of vital product data and their descriptors begin with two bytes and a length (SPC-4, 7.8). */
function withHeader(first: readonly [number, number], content: Buffer): Buffer {
  return Buffer.concat([Buffer.from([...first, 0, content.length]), content]);
}
