/** Keeps the caches of a host's disks within their budget. The watcher does that, so that an activation reads nothing of other disks. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { cacheBudget, partFor, readShare } from '../disks/cache-budget.ts';
import { setIdleCachePart } from './pause.ts';
import { isRunning, type WrittenDisk } from './written-disks.ts';

/** Milliseconds between two passes, and after a pass in which a disk could not change its cache. */
const [interval, retryInterval] = [2_000, 20_000];

export async function followCacheBudget(listDisks: () => readonly WrittenDisk[]): Promise<never> {
  for (;;) {
    const isDone = await shareCaches(listDisks()).catch((error: unknown) => {
      log('error', `the watcher cannot share the caches of the disks: ${String(error)}`);
      return false;
    });
    await sleep(isDone ? interval : retryInterval);
  }
}

async function shareCaches(all: readonly WrittenDisk[]): Promise<boolean> {
  const disks = all.filter(isRunning).flatMap((disk) => {
    const share = readShare(disk.key);
    return share === undefined ? [] : [{ ...share, disk }];
  });
  const part = partFor(disks, cacheBudget());
  let isDone = true;
  for (const { disk } of disks.filter((each) => each.part !== part)) {
    const isSet = await setIdleCachePart(disk, part).catch((error: unknown) => {
      log('warning', `the disk ${disk.path} keeps the size of its cache: ${String(error)}`);
      return false;
    });
    isDone &&= isSet;
  }
  return isDone;
}
