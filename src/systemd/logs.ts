/**
 * Where this host keeps the logs of its services. Every message that points to a log gets the place from here,
 * because the journal of XCP-ng is empty (`Storage=none`), and rsyslog has the lines.
 */
import { closeSync, existsSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { listFolder, readLines } from '../proc.ts';

/** Tests move the files of journald and rsyslog below a folder. */
const below = (path: string): string => `${process.env.GFS2_SR_LOG_ROOT ?? ''}${path}`;

/** In the order of their precedence: journald.conf(5). */
const settingsFolders = ['/etc/systemd', '/run/systemd', '/usr/local/lib/systemd', '/usr/lib/systemd'];
/** The files for the facility `daemon`: on XCP-ng, on Debian and on Red Hat's systems. */
const syslogFiles = ['/var/log/daemon.log', '/var/log/syslog', '/var/log/messages'];

/** The names under which a unit writes to syslog, if they are not its own. The first one is its main program's. */
const tagsOfUnits: Readonly<Record<string, readonly string[]>> = {
  dlm: ['dlm_controld', 'modprobe'],
  'gfs2-sr-pool': ['gfs2-sr', 'gfs2-sr-pool'],
};

/** The limits of a quote: bytes that are read, lines, and characters of a line. */
const maxBytes = 1024 * 1024;
const maxLines = 6;
const maxLength = 200;
/** Milliseconds for rsyslog to write the lines of a failure. */
const writeTimeout = 1_000;

/** The place of all logs, for a sentence such as "see …". */
export function logPlace(): string {
  if (hasJournal()) return 'the journal (journalctl)';
  return syslogFile() ?? 'the syslog server (this host stores no logs)';
}

/** The place of the logs of some units, for a sentence such as "see …". */
export function logOf(...units: readonly string[]): string {
  if (hasJournal()) return `journalctl ${units.map((unit) => `-u ${unit}`).join(' ')}`;
  return `the lines of ${units.map((unit) => tagsOf(unit)[0]).join(' and ')} in ${logPlace()}`;
}

/**
 * Marks the end of the log before a unit is started or stopped.
 *
 * @returns a function that quotes the unit's later lines, as text to append to a sentence. The text is empty without
 *   such lines, and with a journal, which selects them itself.
 */
export function followLog(unit: string): () => Promise<string> {
  const file = hasJournal() ? undefined : syslogFile();
  if (file === undefined) return async () => '';
  const start = statSync(below(file), { throwIfNoEntry: false });
  return async () => {
    const end = performance.now() + writeTimeout;
    for (;;) {
      const lines = linesOf(unit, readSince(below(file), start));
      // systemd's line about the failure comes last.
      const isComplete = lines.some((line) => /^systemd\[?.*failed/i.test(line));
      if (isComplete || performance.now() >= end) return quote(lines);
      await sleep(50);
    }
  };
}

/**
 * Where a program reads the logs: a command that prints the latest lines, or files. These include the last rotation.
 *
 * @throws Error if this host stores no logs.
 */
export function logSource(
  lines: number,
): { readonly command: readonly [string, ...string[]] } | { readonly files: readonly string[] } {
  if (hasJournal()) return { command: ['journalctl', '--no-pager', '-o', 'short-iso', '-n', String(lines)] };
  const daemons = syslogFile();
  if (daemons === undefined) throw new Error('this host stores no logs');
  const files = [daemons, '/var/log/kern.log'].flatMap((file) => [below(`${file}.1`), below(file)]);
  return { files: files.filter((file) => existsSync(file)) };
}

function hasJournal(): boolean {
  const folders = settingsFolders.map(below);
  const dropIns = folders
    .toReversed()
    .map((folder) => join(folder, 'journald.conf.d'))
    .flatMap((folder) => listFolder(folder).map((name) => [name, join(folder, name)] as const))
    .filter(([name]) => name.endsWith('.conf'));
  const files = [
    ...folders
      .map((folder) => join(folder, 'journald.conf'))
      .filter((file) => existsSync(file))
      .slice(0, 1),
    ...[...new Map(dropIns).values()].toSorted((a, b) => (basename(a) < basename(b) ? -1 : 1)),
  ];
  const values = files.flatMap(readLines).flatMap((line) => /^\s*Storage\s*=\s*(\w+)/.exec(line)?.[1] ?? []);
  return values.at(-1) !== 'none';
}

function syslogFile(): string | undefined {
  return syslogFiles.find((file) => existsSync(below(file)));
}

function tagsOf(unit: string): readonly string[] {
  const name = unit.replace(/\.service$/, '');
  // A scope has no program of its own.
  return name.endsWith('.scope') ? ['systemd'] : (tagsOfUnits[name] ?? [name]);
}

/** Reads a file that was rotated from its start. An unreadable log must not hide the failure itself. */
function readSince(file: string, start: { readonly ino: number; readonly size: number } | undefined): string {
  try {
    const fd = openSync(file, 'r');
    try {
      const { ino, size } = fstatSync(fd);
      const from = Math.max(ino === start?.ino && size >= start.size ? start.size : 0, size - maxBytes);
      const bytes = Buffer.alloc(size - from);
      return bytes.toString('utf8', 0, readSync(fd, bytes, 0, bytes.length, from));
    } finally {
      closeSync(fd);
    }
  } catch {
    return '';
  }
}

/** The lines of a unit's programs, and those of systemd about the unit, without their time and host. */
function linesOf(unit: string, text: string): readonly string[] {
  return text.split('\n').flatMap((whole) => {
    const [, line = '', tag = ''] =
      /^(?:\w{3} +\d+ [\d:.]+|\S+) \S+ (([^\s:[]+)(?:\[\d+\])?: .*)/.exec(whole) ?? [];
    return (tag === 'systemd' ? line.includes(unit) : tagsOf(unit).includes(tag)) ? [line] : [];
  });
}

/** systemd's own lines say little, so they must not displace those of the programs. */
function quote(lines: readonly string[]): string {
  const ofSystemd = lines.filter((line) => line.startsWith('systemd'));
  const chosen = [...lines.filter((line) => !ofSystemd.includes(line)).slice(1 - maxLines), ...ofSystemd]
    .slice(0, maxLines)
    .map((line) => withoutSecrets(line).slice(0, maxLength));
  return chosen.length === 0 ? '' : ` Its log says: ${chosen.map((line) => `"${line}"`).join(', ')}.`;
}

/** Masks values behind words such as `password`, and removes control characters. */
export function withoutSecrets(line: string): string {
  return line
    .replaceAll(/(\S*(?:pass|secret)\S*(?:=|: | = )|(?:password|secret) )(?:"[^"]*"|'[^']*'|\S+)/gi, '$1***')
    .replaceAll(/[\p{Cc}\s]+/gu, ' ');
}
