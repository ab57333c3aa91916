/** Gives other images to a vhd disk while it runs on this host. */
import { closeSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { readChain } from '../../formats/chain/index.ts';
import { formatDriver } from '../../formats/index.ts';
import { waitsFor } from '../../src/call/deadline.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { openFiles } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { hasOpen } from '../disks/process.ts';
import type { DiskMerging, MergeOptions, MergePair, RunningDisk } from '../disks/running-disk.ts';
import { pausedMark } from './pausing.ts';
import { pauseTapdisk, unpauseTapdisk } from './process.ts';
import { TapCtlError } from './tap-ctl.ts';
import { hasWriter, lockWriter, stopWriter, wasStopped } from './writer.ts';

/** Milliseconds for a tapdisk to complete its writes, close its images and open others. */
const limit = 60_000;

/** A vhd disk whose state this call has locked, and its tapdisk. */
export interface LiveTapdisk {
  readonly key: string;
  readonly path: string;
  readonly pid: number;
  readonly minor: number;
}

/**
 * Operations on a disk that a tapdisk serves. First completes the work of calls that died: the tapdisk then
 * has only the images of its chain open.
 *
 * @throws PluginError `SwitchFailed` with tap-ctl's words.
 */
export async function controlTapdisk(disk: LiveTapdisk): Promise<RunningDisk> {
  waitsFor(`the process ${disk.pid} of the image ${disk.path}`, limit);
  if (!isPaused(disk) && (!hasOpen(disk.pid, disk.path) || hasRemovedImage(disk))) await reopen(disk);
  return {
    // The tapdisk opens the file that has the disk's name at that time.
    prepare: async () => ({
      switch: () => reopen(disk),
      async abandon() {
        if (!hasOpen(disk.pid, disk.path)) await reopen(disk);
      },
    }),
    merging: tapdiskMerging(disk),
  };
}

/**
 * Makes a tapdisk close its images, and open the files that are at their paths now. Requests of its guest
 * wait meanwhile. If this call dies in between, the watcher of free space sees the mark and resumes the disk.
 * A disk that is already paused opens the files when it resumes.
 */
async function reopen(disk: LiveTapdisk): Promise<void> {
  if (isPaused(disk)) return;
  await stopWriter(disk.key);
  const mark = pausedMark(disk.key);
  try {
    writeFileSync(mark, '', { mode: 0o600 });
    await pauseTapdisk(disk);
    faultPoint('live.paused');
    await unpauseTapdisk(disk, disk.path);
    rmSync(mark, { force: true });
  } catch (error) {
    if (!(error instanceof TapCtlError)) throw error;
    throw new PluginError(
      'SwitchFailed',
      `The running disk of the image ${disk.path} could not be given a new image: ${error.message}.`,
      { cause: error },
    );
  }
  faultPoint('live.switched');
}

/** Whether a disk is paused because its storage is full. It has no image open then. */
function isPaused({ key, path, pid }: LiveTapdisk): boolean {
  return existsSync(pausedMark(key)) && !hasOpen(pid, path);
}

/** Whether a tapdisk has a deleted image open, for example one that was merged into its parent. */
function hasRemovedImage({ pid, path }: LiveTapdisk): boolean {
  return openFiles(pid).some((file) => dirname(file) === dirname(path) && file.endsWith(' (deleted)'));
}

/**
 * Merges two images below a disk. vhd-util writes to the parent while the tapdisk reads both images. That is
 * safe because the child hides all changes of the parent.
 */
function tapdiskMerging(disk: LiveTapdisk): DiskMerging {
  return {
    // The tapdisk keeps both images open until their names have changed and it opens them again.
    isWritten: () => false,
    async begin(pair, options) {
      if (!isBelow(disk, pair)) return 'busy';
      const writer = await lockWriter(disk.key);
      return writer === undefined ? 'busy' : () => write(pair, options, writer);
    },
    async end({ child }, replace) {
      if (hasWriter(disk.key) || !(isPaused(disk) || hasOpen(disk.pid, child))) return false;
      await replace();
      await reopen(disk);
      faultPoint('live-merge.reopened');
      return true;
    },
    giveUp: () => stopWriter(disk.key),
  };
}

/** Whether two images are neighbours in the chain below a disk's own image. */
function isBelow({ path }: LiveTapdisk, { parent, child }: MergePair): boolean {
  const paths = readChain(path, 'vhd').images.map((image) => image.path);
  const place = paths.indexOf(child);
  return place > 0 && paths[place + 1] === parent;
}

async function write(
  { parent, child }: MergePair,
  { inherit, signal, rate, onProgress, prepare }: MergeOptions,
  writer: number,
): Promise<'written' | 'lost'> {
  let hasEnded = false;
  try {
    await prepare();
    const how = { inherit: [...inherit, writer], signal, rate, onProgress };
    await formatDriver('vhd').mergeIntoParent?.(child, parent, how);
  } catch (error) {
    // Another call needed the disk or its images, and has stopped the merge.
    if (signal.aborted || !wasStopped(writer)) throw error;
    hasEnded = true;
  } finally {
    hasEnded ||= wasStopped(writer);
    closeSync(writer);
  }
  return hasEnded ? 'lost' : 'written';
}
