/** The folder for temporary files of a run of the tests. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { listTgtdFolders } from '../../native/test/tgtd.ts';
import { listMounts } from '../../src/mounts.ts';
import { listFolder, listProcesses, readText } from '../../src/proc.ts';

/** Makes the folder. Its name is short, because sockets are in it. */
export function makeScratch(): string {
  return mkdtempSync(join(tmpdir(), 't-'));
}

/** Removes the folder with the processes, mounts and loop devices that interrupted tests have left there. */
export async function removeScratch(folder: string): Promise<void> {
  // A process can start another one before it is killed.
  for (let tries = 0; killUsers(folder) > 0 && tries < 100; tries += 1) await sleep(100);
  const isInside = (path = ''): boolean => path.startsWith(`${folder}/`);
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
function killUsers(folder: string): number {
  const users = listProcesses().filter((pid) =>
    ['environ', 'cmdline'].some((file) => readText(`/proc/${pid}/${file}`)?.includes(folder)),
  );
  for (const pid of users) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has ended by itself.
    }
  }
  return users.length;
}
