/** Reads the latest lines of this host's logs, with their times. */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { run } from '../commands/run.ts';
import { logSource, withoutSecrets } from './logs.ts';

export interface LogLine {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** The program, or `kernel`. */
  readonly tag: string;
  readonly text: string;
}

/** How much of each file, and of the journal, is searched. */
const [maxBytes, maxJournalLines] = [16 << 20, 50_000];
const maxLength = 400;
const day = 86_400_000;

/**
 * Reads the lines of some programs, without secrets.
 *
 * @throws Error if this host stores no logs.
 */
export async function readLogLines(
  isWanted: (tag: string, text: string) => boolean,
): Promise<readonly LogLine[]> {
  const lines = (await readLogs()).flatMap((log) =>
    [...log.matchAll(/^(\w{3} +\d+ [\d:.]+|\d{4}-\S+) \S+ ([^\s:[]+)(?:\[\d+\])?: (.*)$/gm)].flatMap(
      ([, time = '', tag = '', text = '']) =>
        isWanted(tag, text)
          ? [{ at: parseTime(time), tag, text: withoutSecrets(text.slice(0, maxLength)) }]
          : [],
    ),
  );
  // Some hosts write the kernel's lines to both files.
  const distinct = new Map(
    lines.filter(({ at }) => !Number.isNaN(at)).map((line) => [JSON.stringify(line), line]),
  );
  return [...distinct.values()].sort((a, b) => a.at - b.at);
}

async function readLogs(): Promise<readonly string[]> {
  const source = logSource(maxJournalLines);
  if ('files' in source) return source.files.map(readEnd);
  const [command, ...args] = source.command;
  return [(await run(command, args, { timeout: 30_000 })).stdout];
}

function readEnd(file: string): string {
  const fd = openSync(file, 'r');
  try {
    const { size } = fstatSync(fd);
    const bytes = Buffer.alloc(Math.min(size, maxBytes));
    // A reset leaves zeros in a log.
    return bytes
      .toString('utf8', 0, readSync(fd, bytes, 0, bytes.length, size - bytes.length))
      .replaceAll(/\0+/g, '\n');
  } finally {
    closeSync(fd);
  }
}

/** The old format of syslog has the local time, and no year. */
export function parseTime(time: string, now = new Date()): number {
  if (/^\d/.test(time)) return Date.parse(time);
  const inYear = (year: number): number => Date.parse(time.replace(/ +(\d+) /, ` $1 ${year} `));
  const at = inYear(now.getFullYear());
  return at < now.getTime() + day ? at : inYear(now.getFullYear() - 1);
}
