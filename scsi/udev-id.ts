/**
 * Forms the SCSI id of a LUN as udev's scsi_id does for ID_SERIAL. /dev/disk/by-id and multipath use this id,
 * and `scsi_id --whitelisted --replace-whitespace` prints it.
 *
 * Protocol: SPC-4 7.8.6 (Device Identification VPD page), 7.8.18 (Unit Serial Number VPD page).
 */

/** scsi_id reads only this many bytes of a page. */
const pageLimit = 254;
/** scsi_id skips a designator whose id would have this many characters or more. */
const idLimit = 254;

const binary = 1;
const ascii = 2;

/** SPC-4 table 555: designator types. */
const vendorSpecific = 0;
const t10Vendor = 1;
const eui64 = 2;
const naa = 3;

/** Designators from the best to the worst, in scsi_id's order: type, NAA format, code set. */
const preference: readonly (readonly [type: number, format: number | undefined])[] = [
  [naa, 6],
  [naa, 5],
  [naa, undefined],
  [eui64, undefined],
  [t10Vendor, undefined],
  [vendorSpecific, undefined],
];

/** A LUN's identity, according to its VPD pages. */
export interface ScsiIdentity {
  readonly id: string;
  /**
   * Tells how reliable the id is:
   *
   * - `standard`: a standard makes it unique in the world (NAA, EUI-64).
   * - `vendor`: the vendor chose the text.
   * - `blank`: the device left the part empty that distinguishes its units.
   */
  readonly basis: 'standard' | 'vendor' | 'blank';
}

/** The INQUIRY strings that some ids contain, as the device sent them, padded with spaces. */
export interface InquiryStrings {
  readonly vendor: string;
  readonly product: string;
}

/** The strings of standard INQUIRY data (SPC-4 6.6.2). */
export function inquiryStrings(data: Uint8Array): InquiryStrings {
  return { vendor: latin1(data.subarray(8, 16)), product: latin1(data.subarray(16, 32)) };
}

/**
 * Forms the SCSI id.
 *
 * @param page83 the whole Device Identification page with its header; undefined if the LUN has none.
 * @param page80 the whole Unit Serial Number page with its header; undefined if the LUN has none.
 * @returns undefined if neither page has an id.
 */
export function scsiIdentity(
  page83: Uint8Array | undefined,
  page80: Uint8Array | undefined,
  inquiry: InquiryStrings,
): ScsiIdentity | undefined {
  const found = page83 === undefined ? undefined : fromDeviceIdentification(page83, inquiry);
  if (found !== undefined) return found;
  if (page80 === undefined || page80[1] !== 0x80) return undefined;
  const serial = part(page80, 4, page80[3]);
  if (serial === undefined) return undefined;
  return {
    id: udevName(`S${vendorAndModel(inquiry)}${latin1(serial)}`),
    basis: isBlank(page80.subarray(4)) ? 'blank' : 'vendor',
  };
}

function fromDeviceIdentification(page: Uint8Array, inquiry: InquiryStrings): ScsiIdentity | undefined {
  const seen = page.subarray(0, pageLimit);
  if (seen[1] !== 0x83 || seen.length < 8) return undefined;
  // Before SPC-3, some arrays had a bare identifier in place of the designators. Then a byte is set that is
  // reserved in a designator.
  if (seen[6] !== 0) {
    const identifier = part(seen, 4, seen[3]);
    return identifier && { id: udevName(`${naa}${hex(identifier)}`), basis: 'standard' };
  }
  const designators = parseDesignators(seen).filter(({ association }) => association === 0);
  for (const [type, format] of preference) {
    for (const codeSet of [binary, ascii]) {
      const designator = designators.find(
        (candidate) =>
          candidate.type === type &&
          candidate.codeSet === codeSet &&
          (format === undefined || (candidate.bytes[0] ?? 0) >> 4 === format) &&
          idLength(candidate) <= idLimit,
      );
      if (designator === undefined) continue;
      const { bytes } = designator;
      const id = udevName(
        `${type}${type === vendorSpecific ? vendorAndModel(inquiry) : ''}${codeSet === ascii ? latin1(bytes) : hex(bytes)}`,
      );
      // A T10 vendor id begins with the vendor's eight characters, which all its units share.
      if (isBlank(type === t10Vendor ? bytes.subarray(8) : bytes)) return { id, basis: 'blank' };
      return { id, basis: type === naa || type === eui64 ? 'standard' : 'vendor' };
    }
  }
  return undefined;
}

/** One designation descriptor of VPD page 83h. */
interface Designator {
  readonly type: number;
  /** 0: the logical unit, 1: the target port, 2: the target device. */
  readonly association: number;
  /** 1: binary, 2: ASCII, 3: UTF-8. */
  readonly codeSet: number;
  readonly bytes: Uint8Array;
}

/** Skips a descriptor that exceeds the page, because a shortened id could match another LUN. */
function parseDesignators(page: Uint8Array): readonly Designator[] {
  const end = Math.min(page.length, 4 + (((page[2] ?? 0) << 8) | (page[3] ?? 0)));
  const designators: Designator[] = [];
  for (let at = 4; at + 4 <= end;) {
    const bytes = part(page.subarray(0, end), at + 4, page[at + 3]);
    if (bytes === undefined) break;
    designators.push({
      codeSet: (page[at] ?? 0) & 0x0f,
      association: ((page[at + 1] ?? 0) >> 4) & 3,
      type: (page[at + 1] ?? 0) & 0x0f,
      bytes,
    });
    at += 4 + bytes.length;
  }
  return designators;
}

/** A part of a page; undefined if it exceeds the page. */
function part(page: Uint8Array, at: number, length = 0): Uint8Array | undefined {
  return at + length <= page.length ? page.subarray(at, at + length) : undefined;
}

function idLength({ type, codeSet, bytes }: Designator): number {
  return (codeSet === ascii ? 1 : 2) * bytes.length + (type === vendorSpecific ? 24 : 0);
}

function vendorAndModel({ vendor, product }: InquiryStrings): string {
  return vendor.padEnd(8).slice(0, 8) + product.padEnd(16).slice(0, 16);
}

function isBlank(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0 || byte === 0x20);
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

/**
 * Forms a name under /dev as udev does:
 *
 * - The text ends at the first NUL.
 * - White space at both ends is removed.
 * - Other runs of white space, and each character that is not allowed, become an underscore.
 *
 * @param text one character for each byte.
 */
function udevName(text: string): string {
  const ended = text.split('\0', 1)[0] ?? '';
  const joined = ended.replace(/^[ \t-\r]+|[ \t-\r]+$/g, '').replaceAll(/[ \t-\r]+/g, '_');
  // Keep bytes above 7Fh that belong to valid UTF-8.
  const decoded = Buffer.from(joined, 'latin1').toString('utf8');
  return decoded.replaceAll(/\\x|[^A-Za-z0-9#+\-.:=@_\u0080-\u{10ffff}]|\ufffd/gu, (found) =>
    found === '\\x' ? found : '_',
  );
}
