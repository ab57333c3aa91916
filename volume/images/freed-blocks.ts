/**
 * Makes it durable that gfs2 has freed the blocks of removed images.
 *
 * gfs2 frees them when the last descriptor is closed, and commits that up to 30 s later. Unlike local filesystems, it
 * does not repeat a lost freeing when it replays the journal. The space would then count as used.
 */
import { fstatSync, truncateSync, utimesSync } from 'node:fs';
import { syncDirectory } from '../../src/atomic-file.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { imagesFolder } from '../layout/sr-folder.ts';

/** Whether closing an open image may free its blocks. An error counts as yes. */
export function mayBeRemoved(fd: number): boolean {
  try {
    return fstatSync(fd).nlink === 0;
  } catch {
    return true;
  }
}

/**
 * Frees the blocks of an open image now, if it has no name left. Other readers of the file lose its data.
 *
 * Closing is not enough: gfs2 leaves the freeing to any other host that has the image open. In Linux 4.19, a cached
 * inode counts as open. This host cannot commit the journal of that host.
 *
 * A failure is only logged, because the last close still frees the blocks.
 */
export function emptyRemovedImage(fd: number, file: string): void {
  try {
    // The descriptor is read-only.
    if (fstatSync(fd).nlink === 0) truncateSync(`/proc/self/fd/${fd}`);
  } catch (error) {
    log('warning', `the removed image ${file} was not emptied: ${messageOf(error)}`);
  }
}

/** Commits this host's journal of the SR in `folder`. Failures are only logged, because the images are gone. */
export function commitFreedBlocks(folder: string): void {
  try {
    const images = imagesFolder(folder);
    // fsync commits only for a changed file. syncfs would also wait for the data of all other files.
    const now = new Date();
    utimesSync(images, now, now);
    syncDirectory(images);
  } catch (error) {
    log('warning', `the freed space of the SR in ${folder} was not committed: ${messageOf(error)}`);
  }
}
