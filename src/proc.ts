/**
 * Reads files below /proc and /sys. Processes and devices can disappear at any time, so unreadable files
 * count as missing. A lack of descriptors or memory is an error.
 */

import { readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { tryRead } from './try-read.ts';

/** Lists the names in a folder. */
export function listFolder(folder: string): readonly string[] {
  return tryRead(() => readdirSync(folder)) ?? [];
}

/** Reads a file, without whitespace at its end. */
export function readText(file: string): string | undefined {
  return tryRead(() => readFileSync(file, 'utf8').trimEnd());
}

export function readLines(file: string): readonly string[] {
  return readText(file)?.split('\n') ?? [];
}

/** The target of a link. */
export function linkTarget(link: string): string | undefined {
  return tryRead(() => readlinkSync(link));
}

/** Lists the IDs of all processes on this host. */
export function listProcesses(): readonly number[] {
  return listFolder('/proc').flatMap((name) => (/^[0-9]+$/.test(name) ? [Number(name)] : []));
}

/** Lists the paths of all open files of a process, as the kernel shows them. */
export function openFiles(pid: number): readonly string[] {
  return listFolder(`/proc/${pid}/fd`).flatMap((fd) => linkTarget(`/proc/${pid}/fd/${fd}`) ?? []);
}

/** Lists the paths of all files that a process has open for writing. */
export function writableFiles(pid: number): readonly string[] {
  return listFolder(`/proc/${pid}/fd`).flatMap((fd) => {
    // proc(5): octal flags of open(2), whose last two bits are the access mode.
    const flags = /^flags:\s+([0-7]+)$/m.exec(readText(`/proc/${pid}/fdinfo/${fd}`) ?? '')?.[1];
    const isWritable = flags !== undefined && (Number.parseInt(flags, 8) & 3) !== 0;
    return isWritable ? (linkTarget(`/proc/${pid}/fd/${fd}`) ?? []) : [];
  });
}

/** The name of a process's program. */
export function programName(pid: number): string | undefined {
  return readText(`/proc/${pid}/comm`);
}

/** The start of a process, in seconds after the host's start. */
export function processStart(pid: number): number | undefined {
  const ticks = /\) (?:\S+ ){19}(\d+)/.exec(readText(`/proc/${pid}/stat`) ?? '')?.[1];
  // The kernel shows hundredths of a second here, regardless of its own clock (USER_HZ).
  return ticks === undefined ? undefined : Number(ticks) / 100;
}

/** Seconds since the host's start, by the same clock as {@link processStart}. Nothing sets this clock. */
export function hostUptime(): number | undefined {
  const [seconds] = readText('/proc/uptime')?.split(' ') ?? [];
  return seconds === undefined ? undefined : Number(seconds);
}

/** The state of a process, as a letter of proc(5): `T` is stopped by a signal. */
export function processState(pid: number): string | undefined {
  // The state follows the name in brackets, and the name can contain brackets, too.
  return /\) (\S)/.exec(readText(`/proc/${pid}/stat`) ?? '')?.[1];
}

/** The age of a process in milliseconds. Changes of the host's time do not affect it. */
export function processAge(pid: number): number {
  // proc(5): field 22 is the start time, in hundredths of a second after boot.
  const started = /\) (?:\S+ ){19}(\d+)/.exec(readText(`/proc/${pid}/stat`) ?? '')?.[1];
  const [up] = (readText('/proc/uptime') ?? '').split(' ');
  if (started === undefined) throw new Error(`process ${pid} does not exist`);
  return Number(up) * 1000 - Number(started) * 10;
}

/**
 * Makes the kernel kill a process late or never when memory runs out.
 *
 * @returns the cause of a failure. Some containers do not allow it.
 */
export function spareFromOomKiller(pid: number, when: 'late' | 'never' = 'late'): string | undefined {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, when === 'late' ? '-900' : '-1000');
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
