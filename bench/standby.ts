import { setTimeout as sleep } from 'node:timers/promises';
import { readText } from '../src/proc.ts';
import { findStandby } from '../test/support/standby.ts';

/** For calls from their start, without a process that stands by. */
export const fromStart = { GFS2_SR_STANDBY: 'no' } as const;

/** Milliseconds after a call until the process that took it is at rest. */
const rest = 50;

/** Waits as long as there is between calls that do not come at once. */
export async function pause(): Promise<void> {
  await sleep(rest);
}

/** What the processes take that stand by on a host. */
export interface StandbyMemory {
  readonly processes: number;
  /** MiB of their own, and their share of what they have in common (PSS). */
  readonly memory: number;
}

/** @param run the folder of the host's state of this boot. */
export function standbyMemory(run: string): StandbyMemory {
  const { keepers, takers } = findStandby(run);
  // A process can end at any time, and a zombie has no memory.
  const sizesOf = (pids: readonly number[]): readonly number[] =>
    pids.flatMap((pid) => {
      const kibibytes = /^Pss:\s+(\d+)/m.exec(readText(`/proc/${pid}/smaps_rollup`) ?? '')?.[1];
      return kibibytes === undefined ? [] : [Number(kibibytes) / 1024];
    });
  const ofTakers = sizesOf(takers.map(({ pid }) => pid));
  const memory = [...sizesOf(keepers), ...ofTakers].reduce((sum, size) => sum + size, 0);
  return { processes: ofTakers.length, memory: Math.round(memory) };
}
