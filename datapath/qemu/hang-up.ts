/** Makes a disk's process end the connections of its clients; see preloaded/hang-up.cc. */
import { closeSync, constants, existsSync, openSync } from 'node:fs';
import { processPaths } from '../disks/paths.ts';

/** The environment variable that lets a process take that request. */
export function takesHangUp(key: string): Readonly<Record<string, string>> {
  return { GFS2_SR_DISK_FOLDER: processPaths(key).folder };
}

/** Whether a process has ended its connections. The disk can then only be stopped. */
export function hasHungUp(key: string): boolean {
  return existsSync(processPaths(key).hungUp);
}

/** Sends the request without waiting. Answers whether an earlier one is done. Processes of earlier versions take none. */
export function hangUp(key: string): boolean {
  if (hasHungUp(key)) return true;
  try {
    closeSync(openSync(processPaths(key).hangUp, constants.O_WRONLY | constants.O_NONBLOCK));
  } catch (error) {
    if (!['ENOENT', 'ENXIO'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
  return false;
}
