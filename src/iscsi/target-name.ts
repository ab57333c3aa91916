/** Parses names of iSCSI targets in the forms that users type or copy. */
import { isIPv4 } from 'node:net';
import { PluginError } from '../smapi/errors.ts';
import { nameCharacter } from '../typed-text.ts';

/** The maximum length of a name (RFC 7143, section 4.2.7.1). */
const mostBytes = 223;

/** No name has these characters: open-iscsi cannot store them. */
const impossible = /[\s\p{Cc}]/u;

/**
 * Characters that are usually a mistake: quotes, typographic dashes, and marks of URIs or patterns. They are allowed,
 * because arrays report names that the standards forbid.
 */
const unusual = /[\s\p{C}\p{Z}\p{Pi}\p{Pf}"'`\\<>{}|%*;]|(?!-)\p{Pd}/u;

/** The end of a name in a list. A semicolon between other characters belongs to the name. */
const separator = /,|(?<=^|[\s,]);|;(?=$|[\s,;])|[\s;](?=(?:iqn|eui|naa)\.)/i;

/**
 * Reads a list of names that are separated by commas, semicolons or blanks. `*` means all targets.
 *
 * @param what names the list in the message.
 * @returns each name once, in its first spelling.
 * @throws PluginError `InvalidTarget`.
 */
export function parseTargetNames(list: string, what: string): readonly string[] {
  const names = list
    .split(separator)
    .map((name) => name.trim())
    .filter((name) => name !== '')
    .map((name, index) => parseTargetName(name, `Name ${index + 1} of ${what}`));
  return [...new Map(names.map((name) => [name.toLowerCase(), name])).values()];
}

/**
 * Reads the name of a target, such as `iqn.2026-11.org.example:array`.
 *
 * @param what names the target in the message.
 * @throws PluginError `InvalidTarget` with the cause. It quotes at most one character, because the text may be a secret.
 */
export function parseTargetName(text: string, what = 'The target'): string {
  const name = text.trim();
  if (name === '') throw invalid(what, 'it is empty');
  if (Buffer.byteLength(name) > mostBytes) throw invalid(what, `it has more than ${mostBytes} bytes`);
  const wrong = impossible.exec(name);
  if (wrong !== null) throw invalid(what, `it has ${nameCharacter(name, wrong.index)}`);
  return name;
}

/** Describes the likely mistake in a name that no target has, such as `is only a number`. */
export function findTargetNameMistake(name: string): string | undefined {
  if (/^\d+$/.test(name)) return 'is only a number';
  if (isIPv4(name.split(':', 1)[0] ?? '') || name.startsWith('['))
    return 'begins with the address of a portal';
  const odd = name === '*' ? null : unusual.exec(name);
  return odd === null ? undefined : `has ${nameCharacter(name, odd.index)}`;
}

function invalid(what: string, why: string): PluginError {
  return new PluginError(
    'InvalidTarget',
    `${what} cannot be an iSCSI name: ${why}. Write for instance iqn.2026-11.org.example:array.`,
  );
}
