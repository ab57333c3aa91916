/** The limits of a running disk. Its process reads them from two files in its folder; see preloaded/disk-limits.cc. */
import { existsSync } from 'node:fs';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { log } from '../../src/posix/log.ts';
import { hostUptime, readText } from '../../src/proc.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { processPaths } from './paths.ts';

/** The most that a disk's users get each second, for reads and writes together. An absent number means no limit. */
export interface DiskLimits {
  readonly requests?: number;
  readonly bytes?: number;
}

/** Below the least values, a full queue would take longer than a guest waits for a request. */
export const limitRanges = {
  requests: { least: 10, most: 10_000_000 },
  bytes: { least: 2 ** 20, most: 2 ** 40 },
} as const;

export const limitKinds = ['requests', 'bytes'] as const;

export type LimitKind = (typeof limitKinds)[number];

export function isLimit(kind: LimitKind, value: number): boolean {
  return Number.isInteger(value) && value >= limitRanges[kind].least && value <= limitRanges[kind].most;
}

/** Collects the values that are valid limits. */
export function toLimits(read: (kind: LimitKind) => number): DiskLimits {
  return Object.fromEntries(
    limitKinds.flatMap((kind) => (isLimit(kind, read(kind)) ? [[kind, read(kind)]] : [])),
  );
}

/** The disk's folder must exist. */
export function writeLimits(key: string, { requests = 0, bytes = 0 }: DiskLimits): void {
  writeFileAtomically(processPaths(key).limits, `${requests} ${bytes}\n`);
}

/** Undefined if the disk's server knows no limits, such as the process of an earlier version. */
export function readLimits(key: string): DiskLimits | undefined {
  const numbers = readText(processPaths(key).limits)?.split(' ');
  return numbers && toLimits((kind) => Number(numbers[limitKinds.indexOf(kind)]));
}

/** The seconds for which a disk's limits are still lifted. */
export function liftedFor(key: string): number {
  return Math.max(Number(readText(processPaths(key).lifted) ?? 0) - (hostUptime() ?? 0), 0);
}

/** Lets a disk's waiting requests pass, and further ones for some seconds. The limits return by themselves, also if the caller dies. */
export function liftLimits(key: string, seconds: number): void {
  const { lifted, folder } = processPaths(key);
  if (readLimits(key) === undefined || liftedFor(key) >= seconds) return;
  try {
    writeFileAtomically(lifted, `${Math.ceil((hostUptime() ?? 0) + seconds)}\n`);
  } catch (error) {
    // A disk must be able to stop, also while /run is full.
    if (existsSync(folder))
      log('error', `the limits of the disk in ${folder} still apply: ${messageOf(error)}`);
  }
}
