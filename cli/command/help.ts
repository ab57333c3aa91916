/** Formats the texts of `--help`. */

import type { Terminal } from '../text/terminal.ts';
import { wrap } from '../text/wrap.ts';
import type { Commands, NamedCommand } from './find.ts';

/** The width of a text that does not go to a terminal. */
const usualWidth = 80;

/** The usage of a command. */
export function usageOf([name, { usage }]: NamedCommand): string {
  return `gfs2-sr ${name} ${usage}`.trimEnd();
}

/** The help of one command. */
export function describeCommand(
  named: NamedCommand,
  { width = usualWidth, paint }: Pick<Terminal, 'width' | 'paint'>,
): readonly string[] {
  const [, { summary, details = [], options = {} }] = named;
  return [
    usageOf(named),
    ...[`${summary.replace(/\.$/, '')}.`, ...details].flatMap((text) => ['', ...wrap(text, width)]),
    ...(Object.keys(options).length === 0
      ? []
      : ['', ...describeTerms(Object.entries(options), { width, paint })]),
  ];
}

/** A list of commands with their summaries. */
export function describeCommands(
  commands: readonly NamedCommand[],
  terminal: Pick<Terminal, 'width' | 'paint'>,
): readonly string[] {
  return describeTerms(
    commands.map(([name, { summary }]) => [name, summary]),
    terminal,
  );
}

/** Names in one column, and their texts in a second one. */
function describeTerms(
  terms: readonly (readonly [name: string, text: string])[],
  { width = usualWidth, paint }: Pick<Terminal, 'width' | 'paint'>,
): readonly string[] {
  const longest = Math.max(...terms.map(([name]) => name.length));
  return terms.flatMap(([name, text]) =>
    wrap(text, width - longest - 4).map((line, index) =>
      index === 0
        ? `  ${paint(name, 'title')}${' '.repeat(longest - name.length)}  ${line}`
        : `${' '.repeat(longest + 4)}${line}`,
    ),
  );
}

/** The help of `gfs2-sr` itself. */
export function describeAll(
  commands: Commands,
  general: Readonly<Record<string, string>>,
  terminal: Pick<Terminal, 'width' | 'paint'>,
): readonly string[] {
  return [
    'gfs2-sr [COMMAND] [ARGUMENT...]',
    '',
    'Without a command, it shows this host, its SRs, and problems with their fixes.',
    '',
    ...describeCommands(Object.entries(commands), terminal),
    '',
    ...describeTerms(Object.entries(general), terminal),
    '',
    'gfs2-sr help COMMAND says more on one of them, and man gfs2-sr on all.',
  ];
}
