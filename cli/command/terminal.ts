/** The terminal of this process, or the files and pipes that replace it. */
import { formatJson } from '../../src/smapi/json.ts';
import { escapeUnsafe, printable } from '../text/characters.ts';
import type { Style, Terminal } from '../text/terminal.ts';
import { readInput } from './input.ts';
import { clearProgress, showProgress } from './progress-line.ts';
import { openScreen } from './screen.ts';
import { secretReader } from './secret.ts';

/** The codes of console_codes(4). */
const codes: Readonly<Record<Style, number>> = { title: 1, bad: 31, good: 32, warning: 33 };
const escapeCharacter = '\u001b';
const code = new RegExp(`(${escapeCharacter}\\[\\d+m)`);

/** Opens the input and output of this process's command. */
export function openTerminal(): Terminal {
  const { isTTY, columns } = process.stdout;
  // See no-color.org. A `dumb` terminal has no colours.
  const isColoured = isTTY && (process.env.NO_COLOR ?? '') === '' && process.env.TERM !== 'dumb';
  const format = (line: string): string => {
    const parts = isColoured ? line.split(code) : [line];
    return parts.map((part) => (isColoured && code.test(part) ? part : printable(part))).join('');
  };
  const write = (stream: NodeJS.WriteStream, line: string): void => {
    clearProgress();
    stream.write(`${format(line)}\n`);
  };
  return {
    print: (line) => write(process.stdout, line),
    printJson: (value) => void process.stdout.write(`${escapeUnsafe(formatJson(value))}\n`),
    note: (line) => write(process.stderr, line),
    width: isTTY && columns > 0 ? columns : undefined,
    paint: (part, style) =>
      isColoured && part !== '' ? `${escapeCharacter}[${codes[style]}m${part}${escapeCharacter}[0m` : part,
    openScreen: isTTY && process.stdin.isTTY ? () => openScreen(format) : undefined,
    showProgress,
    readSecret: secretReader(),
    readInput,
  };
}
