/**
 * Pauses disks that a tapdisk serves. tap-ctl does that, because a tapdisk stopped by a signal would block
 * all programs that list tapdisks. A file marks disks that were paused because their storage is full, because
 * other programs pause tapdisks, too.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { log } from '../../src/posix/log.ts';
import { processState } from '../../src/proc.ts';
import { processPaths } from '../disks/paths.ts';
import { hasOpen, isProcessOf, signalProcess } from '../disks/process.ts';
import { pauseByTapCtl, TapCtlError, tapCtl } from './tap-ctl.ts';
import { stopWriter } from './writer.ts';

/** The known details of a tapdisk. */
interface KnownTapdisk {
  readonly pid: number;
  readonly minor?: number | undefined;
}

/** The file that marks a paused tapdisk. */
export function pausedMark(key: string): string {
  return processPaths(key).paused;
}

/** Whether a tapdisk is paused. */
export function isPausedForSpace(key: string, { pid, minor }: KnownTapdisk): boolean {
  return processState(pid) === 'T' || (minor !== undefined && existsSync(pausedMark(key)));
}

/** Pauses a tapdisk. Returns false if that is not possible now. */
export async function pauseForSpace(
  key: string,
  path: string,
  { pid, minor }: KnownTapdisk,
): Promise<boolean> {
  if (minor === undefined || !isProcessOf(key, pid)) return false;
  if (existsSync(pausedMark(key)) && !hasOpen(pid, path)) return true;
  // Write the mark first, because a paused tapdisk without a mark would never resume.
  writeFileSync(pausedMark(key), '', { mode: 0o600 });
  try {
    await pauseByTapCtl(pid, minor);
    return true;
  } catch (error) {
    if (!(error instanceof TapCtlError)) throw error;
    log('warning', `the disk ${path} cannot be paused: ${error.message}`);
    // After a timeout, the tapdisk may still pause, so the mark must stay.
    if (!error.timedOut) rmSync(pausedMark(key), { force: true });
    return false;
  }
}

/** Resumes a paused tapdisk. Returns false if that is not possible now. */
export async function resumeTapdisk(
  key: string,
  path: string,
  { pid, minor }: KnownTapdisk,
): Promise<boolean> {
  signalProcess(key, pid, 'SIGCONT');
  if (minor === undefined || !existsSync(pausedMark(key)) || !isProcessOf(key, pid)) return true;
  // A paused tapdisk has no image open.
  if (!hasOpen(pid, path)) {
    // The tapdisk may open its images only while no process writes to them.
    await stopWriter(key);
    try {
      await tapCtl(['unpause', '-p', String(pid), '-m', String(minor)]);
    } catch (error) {
      if (!(error instanceof TapCtlError)) throw error;
      log('warning', `the disk ${path} cannot resume yet: ${error.message}`);
      return false;
    }
  }
  rmSync(pausedMark(key), { force: true });
  return true;
}
