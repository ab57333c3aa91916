/** The folder for temporary files of a run of the tests. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { listTgtdFolders } from '../../native/test/tgtd.ts';
import { listMounts } from '../../src/mounts.ts';
import { listFolder, listProcesses, readText } from '../../src/proc.ts';
import { mountImage } from './loop-devices.ts';

/** Bytes of its filesystem, which is in a sparse file. */
const size = 64 * 2 ** 30;

/** Makes the folder. Its name is short, because sockets are in it. */
export function makeScratch(): string {
  const folder = mkdtempSync(join(tmpdir(), 't-'));
  if (process.getuid?.() === 0) mountFilesystem(folder);
  return folder;
}

/** Tests find ext4 on every machine. It never waits for a disk, because tests kill processes and cut no power. */
function mountFilesystem(folder: string): void {
  const file = join(folder, 'filesystem');
  writeFileSync(file, '');
  truncateSync(file, size);
  execFileSync('mkfs.ext4', ['-q', '-O', '^has_journal', '-E', 'nodiscard,lazy_itable_init', file]);
  mountImage(file, folder, 'discard', 'nobarrier', 'noinit_itable');
}

/**
 * Removes the folder with the processes, mounts and loop devices that interrupted tests have left there.
 *
 * @param spared processes that end by themselves.
 */
export async function removeScratch(folder: string, spared: readonly number[] = []): Promise<void> {
  // A process can start another one before it is killed.
  for (let tries = 0; killUsers(folder, spared) > 0 && tries < 100; tries += 1) await sleep(100);
  const isInside = (path = ''): boolean => `${path}/`.startsWith(`${folder}/`);
  // The path of a file changes when its filesystem is unmounted.
  const loops = listFolder('/sys/block').filter((name) =>
    isInside(readText(`/sys/block/${name}/loop/backing_file`)),
  );
  for (const name of loops) spawnSync('losetup', ['--detach', `/dev/${name}`]);
  for (const { path } of listMounts().toReversed())
    if (isInside(path)) spawnSync('umount', ['--lazy', '--no-canonicalize', path]);
  for (const each of [folder, ...listTgtdFolders(folder)])
    rmSync(each, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
}

/** Kills the processes that have the folder in their environment or their arguments. Returns their number. */
function killUsers(folder: string, spared: readonly number[]): number {
  const usesFolder = (pid: number): boolean =>
    ['environ', 'cmdline'].some((file) => readText(`/proc/${pid}/${file}`)?.includes(folder));
  const users = listProcesses().filter((pid) => !spared.includes(pid) && usesFolder(pid));
  for (const pid of users) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has ended by itself.
    }
  }
  return users.length;
}
