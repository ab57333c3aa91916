/** Parses SCSI ids of LUNs in the forms that users type or copy. */
import { PluginError } from './smapi/errors.ts';
import { nameCharacter } from './typed-text.ts';

/** An id has less than 300 characters. The rest is for prefixes and blanks. */
const maxLength = 1024;

/** Prefixes of an id in names of udev and device-mapper. */
const places =
  /^(?:(?:E: )?(?:ID|DM|SCSI)_[A-Z_]+=|[Ss][Cc][Ss][Ii][ _-]?[Ii][Dd] ?[:=] ?|\/dev\/disk\/by-id\/|\/dev\/mapper\/)?(?:scsi-|(?:dm-uuid-)?mpath-|dm-name-)?/;

/** The type of an identifier: as a prefix in sysfs, arrays and hypervisors, and as a digit in udev. */
const kinds: readonly (readonly [prefix: RegExp, digit: string])[] = [
  [/^(?:wwn-)?0x(?=[\da-f]{16}(?:[\da-f]{16})?(?:-part\d+)?$)/i, '3'],
  [/^naa\./i, '3'],
  [/^eui\./i, '2'],
  [/^t10\./i, '1'],
];

/**
 * Reads the SCSI id of a LUN: `3600...` from udev or multipath, `naa.600...`, `0x600...` or `60:0A:...` from sysfs or an array, or a link
 * in /dev/disk/by-id.
 *
 * @param what names the id in the message.
 * @returns the id in the form of udev. Compare it with the id of a LUN by {@link meansScsiId}.
 * @throws PluginError `InvalidScsiId` with the cause and the wrong character. Never for an id that a LUN can have.
 */
export function parseScsiId(text: string, what = 'The SCSI id'): string {
  if (text.length > maxLength) throw invalid(what, `it has more than ${maxLength} characters`);
  const read = readId(text);
  if ('id' in read) return read.id;
  const literal = text.trim().replaceAll(/\s+/g, '_');
  if (canBeReported(literal)) return literal;
  throw invalid(what, `it ${read.mistake}`);
}

/** Whether a LUN can have exactly this id. Arrays may report any text, also in place of hexadecimal digits. */
export function canBeReported(id: string): boolean {
  return /^[0-3S][\w#+\-.:=@\\\u0080-\u{10ffff}]*$/u.test(id);
}

/** Whether a result of {@link parseScsiId} means the id that a LUN reports, which may have capitals or dashes. */
export function meansScsiId(parsed: string, reported: string | undefined): boolean {
  if (reported === undefined) return false;
  const read = readId(reported);
  return parsed === reported || ('id' in read && parsed === read.id);
}

/** Describes the likely mistake in an id that no LUN has, such as `has "O" at position 3`. */
export function findScsiIdMistake(id: string): string | undefined {
  const read = readId(id);
  return 'mistake' in read ? read.mistake : undefined;
}

function readId(text: string): { readonly id: string } | { readonly mistake: string } {
  const given = text.trim();
  const name = given.replace(places, '');
  if (name === '') return { mistake: 'is empty' };
  if (/-part\d+$/.test(name)) return { mistake: 'names a partition; leave out "-part" and its number' };
  const isAlias = given.startsWith('/dev/') && !/^(?:[0-3S]|wwn-)/.test(name);
  if (isAlias || /^(?:sd[a-z]{1,3}|dm-\d+|mpath[a-z]+)$/.test(name)) {
    return {
      mistake: 'is a device name, which can mean another LUN on each host; see ls -l /dev/disk/by-id',
    };
  }
  if (/^(?:lun[\s:=-]*)?\d{1,3}$/i.test(name)) return { mistake: 'is only a number, such as that of a LUN' };
  const { id, allowed, rest } = toUdevId(name);
  const wrong = [...id].find((character) => !allowed.test(character));
  if (wrong === undefined) return { id };
  const index = text.toLowerCase().indexOf(wrong.toLowerCase(), text.lastIndexOf(rest));
  return { mistake: `has ${nameCharacter(text, index)}` };
}

/** An id in the form of udev, its allowed characters, and the part of the name that it comes from. */
interface UdevId {
  readonly id: string;
  readonly allowed: RegExp;
  readonly rest: string;
}

const hexadecimal = /[\da-f]/;
/** Characters that udev keeps in a name. */
const anyText = /[\w#+\-.:=@\\\p{L}\p{M}\p{N}]/u;

function toUdevId(name: string): UdevId {
  const [prefix = '', digit = ''] = kinds.find(([kind]) => kind.test(name)) ?? [];
  const rest = name.replace(prefix, '');
  // Arrays write the digits in groups.
  const digits = rest.replaceAll(/[\s:-]/g, '').toLowerCase();
  if (digit === '2' || digit === '3') return { id: digit + digits, allowed: hexadecimal, rest };
  // The number of digits is even without the type digit of udev, and odd with it.
  if (/^(?:5[\da-f]{15}|6[\da-f]{31})$/.test(digits)) return { id: `3${digits}`, allowed: hexadecimal, rest };
  if (/^(?:3.{16}|3.{32}|2[\da-f]{16}|2[\da-f]{24}|2[\da-f]{32})$/.test(digits)) {
    return { id: digits, allowed: hexadecimal, rest };
  }
  return { id: digit + rest.replaceAll(/\s+/g, '_'), allowed: anyText, rest };
}

function invalid(what: string, why: string): PluginError {
  return new PluginError(
    'InvalidScsiId',
    `${what} cannot be used: ${why}. Write it as SR.probe shows it, such as 3600a098038303053453f463045727a31.`,
  );
}
