/**
 * The files of a running disk's tapdisk. Our own files are beside those of every disk's process:
 *
 *   spawned, minor  the answers of tap-ctl, which writes them itself, so that they survive a call that dies
 *   merging         locked while images below the disk are merged; see writer.ts
 *   nbd             a link to tapdisk's own socket of the disk
 *
 * tapdisk names its own files by its process ID. They remain if it is killed.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { findIntruder } from '../../src/own-folder.ts';
import { linkTarget, listFolder, programName, readText } from '../../src/proc.ts';
import { type ProcessPaths, processPaths } from '../disks/paths.ts';
import { controlFolder } from './tap-ctl.ts';

export interface TapdiskPaths extends ProcessPaths {
  readonly spawned: string;
  readonly minor: string;
  readonly merging: string;
}

/** For an image's key. */
export function tapdiskPaths(key: string): TapdiskPaths {
  const paths = processPaths(key);
  return {
    ...paths,
    spawned: join(paths.folder, 'spawned'),
    minor: join(paths.folder, 'minor'),
    merging: join(paths.folder, 'merging'),
  };
}

/** The numbers by which tap-ctl identifies a tapdisk. */
export interface TapdiskName {
  readonly pid: number;
  readonly minor: number;
}

/** The socket on which a tapdisk serves its open disk by NBD. */
export function nbdSocket({ pid, minor }: TapdiskName): string {
  return join(controlFolder, `nbd${pid}.${minor}`);
}

/** Reads a tapdisk's minor from the name of that socket, which is the same in blktap 3 and 4. */
export function minorOf(pid: number): number | undefined {
  const socket = new RegExp(`^nbd${pid}\\.(\\d+)$`);
  const [minor] = listFolder(controlFolder).flatMap((name) => socket.exec(name)?.[1] ?? []);
  return minor === undefined ? undefined : Number(minor);
}

/** The socket on which a tapdisk receives connections from other processes. */
export function connectionSocket({ pid, minor }: TapdiskName): string {
  return join(controlFolder, `nbdserver-new${pid}.${minor}`);
}

/** The folder with the counters of a tapdisk. */
function statisticsFolder(pid: number): string {
  return `/dev/shm/td3-${pid}`;
}

/** The file with a tapdisk's counters of the reads and writes of its disk. */
export function diskStatistics({ pid, minor }: TapdiskName): string {
  return join(statisticsFolder(pid), `vdi-${minor}`);
}

/** The number at the end of an answer of tap-ctl; undefined if there is none. */
export function readAnswer(file: string): number | undefined {
  const number = /(\d+)$/.exec(readText(file) ?? '')?.[1];
  return number === undefined ? undefined : Number(number);
}

/** The program name of a process; undefined if the process has ended or is a zombie. */
export function programOf(pid: number): string | undefined {
  return linkTarget(`/proc/${pid}/exe`) === undefined ? undefined : programName(pid);
}

/** Removes the files of a killed tapdisk, unless another tapdisk has its process ID by now. */
export function removeOwnFiles(pid: number): void {
  if (programOf(pid) === 'tapdisk') return;
  const ofProcess = new RegExp(`^(ctl|nbdclient)${pid}$|^nbd(-old|server|server-new)?${pid}\\.\\d+$`);
  for (const name of listFolder(controlFolder)) {
    if (ofProcess.test(name)) rmSync(join(controlFolder, name), { force: true });
  }
  // Every user can make folders there, and links that would make this code delete other files.
  const [statistics, metrics] = [statisticsFolder(pid), '/dev/shm/metrics'];
  if (findIntruder(statistics) === undefined) rmSync(statistics, { recursive: true, force: true });
  for (const name of findIntruder(metrics, { withGroup: true }) === undefined ? listFolder(metrics) : []) {
    if (name.startsWith(`tap-${pid}-`)) rmSync(join(metrics, name), { force: true });
  }
  rmSync(`/var/log/blktap/tapdisk.${pid}.log`, { force: true });
}
