/** A moment that one process notes for later processes of the same boot. Times are by `performance.now()` of the calling process. */
import { readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { writeFileAtomically } from './atomic-file.ts';
import { makeHostFolder } from './own-folder.ts';

/** The host's monotonic time at which `performance.now()` of this process began. */
const origin = (): number => Number(process.hrtime.bigint()) / 1e6 - performance.now();

/** @param file below /run, because the host's clock starts again at each boot. Undefined as the time removes it. */
export function noteTime(file: string, time: number | undefined): void {
  if (time === undefined) {
    rmSync(file, { force: true });
    return;
  }
  makeHostFolder(dirname(file));
  writeFileAtomically(file, `${Math.round(origin() + time)}\n`);
}

/** Undefined if the file is missing, or holds no time. */
export function readTime(file: string): number | undefined {
  try {
    const text = readFileSync(file, 'utf8').trim();
    return /^\d+$/.test(text) ? Number(text) - origin() : undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
