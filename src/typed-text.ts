/** Describes mistakes in texts that people type or copy. */

/**
 * Names one character of a text and its position, such as `"/" at position 9`, so that people can find it.
 * Repeats no other part of the text, which may be a secret under a wrong name.
 *
 * @param index its index, as from a regular expression.
 */
export function nameCharacter(text: string, index: number): string {
  const character = String.fromCodePoint(text.codePointAt(index) ?? 0);
  const position = text.slice(0, index).replaceAll(/[\u{10000}-\u{10ffff}]/gu, '.').length + 1;
  return `${describeCharacter(character)} at position ${position}`;
}

/** Describes a character, even if it is invisible or looks like another. */
export function describeCharacter(character: string): string {
  if (character === ' ') return 'a space';
  if (/^[!-~]$/.test(character)) return character === '"' ? "'\"'" : `"${character}"`;
  const number = `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
  // Typographic dashes and quotes look like plain ones, so the number is added.
  return /^[\p{L}\p{N}\p{P}\p{S}]$/u.test(character)
    ? `"${character}" (${number})`
    : `an invisible character (${number})`;
}

/** The first two bytes of a UTF-16 text, with and without a byte order mark. */
const wide: readonly (readonly [encoding: string, isIt: (first: number, second: number) => boolean])[] = [
  ['utf-16le', (first, second) => (first === 0xff && second === 0xfe) || (first !== 0 && second === 0)],
  ['utf-16be', (first, second) => (first === 0xfe && second === 0xff) || (first === 0 && second !== 0)],
];

function encodingOf([first = 1, second = 1]: Uint8Array): string {
  return wide.find(([, isIt]) => isIt(first, second))?.[0] ?? 'utf-8';
}

/** Decodes as {@link decodeText}, but invalid bytes become U+FFFD. For files whose comments may be in any encoding. */
export function decodeLeniently(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

/**
 * Decodes a text file of a person, in UTF-8 or UTF-16, without its byte order mark.
 *
 * @throws Error with the line, for any other encoding.
 */
export function decodeText(bytes: Uint8Array): string {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
  } catch (error) {
    const line = decodeLeniently(bytes).split('\ufffd', 1)[0]?.split('\n').length;
    throw new Error(`The text is not in UTF-8: see line ${line}. Save it as UTF-8.`, { cause: error });
  }
}
