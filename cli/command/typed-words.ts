/** The words of a command line that a person has pasted, or saved in a script on Windows. */
import { nameCharacter } from '../../src/typed-text.ts';
import { UsageError } from './index.ts';

/** Invisible, and around a word never meant: the shell takes only spaces and tabs away. */
const around =
  /^[\u00a0\u200b\u2060\ufeff]+|(?<![\r\u00a0\u200b\u2060\ufeff])[\r\u00a0\u200b\u2060\ufeff]+$/g;
/** Word processors make one dash of two. */
const dashed = /^-?[\u2010-\u2015\u2212]+-*(?=[a-z])/i;

/**
 * Reads the words as they were meant.
 *
 * @param exists whether something has exactly this name. Such a word stays as it is.
 * @throws UsageError for an option that begins with a typographic dash: otherwise it would name an SR or a host.
 */
export function readTypedWords(
  words: readonly string[],
  exists: (name: string) => boolean = () => false,
): readonly string[] {
  return words.map((word) => {
    const meant = word.replaceAll(around, '');
    if ((meant !== word || dashed.test(meant)) && exists(word)) return word;
    const dash = /[^-]/.exec(meant)?.index ?? 0;
    if (dashed.test(meant)) {
      const [option = ''] = meant.split('=');
      throw new UsageError(
        `"${option}" has ${nameCharacter(option, dash)}; write ${option.replace(dashed, '--')}`,
      );
    }
    return meant;
  });
}
