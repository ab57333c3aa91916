/**
 * The library that makes the writes of a disk's process wait while the storage is full. It repeats them until
 * there is space, without help from other processes, and the disk's process sees no error. It is loaded
 * before the process's own libraries.
 */
import { flushLun, preload } from '../../src/commands/preload.ts';
import { gfs2File } from '../../src/gfs2-sysfs.ts';
import { mountOf } from '../../src/mounts.ts';
import { openFiles } from '../../src/proc.ts';

/** A process has this memory file open while any of its writes wait (waiting.cc). */
const mark = '/memfd:waits-for-space (deleted)';

/**
 * The environment variables that make the writes of a disk's process wait for space, and its flushes reach the array.
 *
 * @param mayFail while this file exists, writes without space fail as they would without the library.
 * @throws PluginError `AddonMissing`.
 */
export function waitForSpace(mayFail?: string): Readonly<Record<string, string>> {
  const library = preload('wait_for_space.so', flushLun);
  return mayFail === undefined ? library : { ...library, GFS2_SR_MAY_FAIL: mayFail };
}

/**
 * The environment variable that makes QEMU release its locks as soon as it has closed its images; see
 * early-release.cc.
 *
 * @param locks the number of descriptors that it inherits after its file `alive`.
 */
export function releaseEarly(locks: number): Readonly<Record<string, string>> {
  return { GFS2_SR_LOCKS: String(locks) };
}

/** The environment variable that makes writes by native I/O fail once the gfs2 of an image has withdrawn; see native-io.cc. */
export function checkWrites(image: string): Readonly<Record<string, string>> {
  const withdraw = gfs2File(mountOf(image), 'withdraw');
  return withdraw === undefined ? {} : { GFS2_SR_WITHDRAW: withdraw };
}

/** Whether writes of a process wait for space. */
export function hasWaitingWrites(pid: number): boolean {
  return openFiles(pid).includes(mark);
}
