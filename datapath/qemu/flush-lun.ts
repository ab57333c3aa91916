/**
 * Lets the flushes of a guest reach the array. gfs2 flushes its device only with its journal, so not after a write to allocated space. The
 * disk's process therefore flushes the device itself (wait-for-space/flush-lun.cc). Linux sends nothing to a LUN without a write cache.
 */
import { closeSync, openSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import type { Mount } from '../../src/mounts.ts';

export interface OpenLun extends Disposable {
  readonly fd: number;
}

/** Opens the device of a filesystem that needs this. */
export function openLun(mount: Mount | undefined): OpenLun | undefined {
  if (mount?.type !== 'gfs2') return undefined;
  const fd = openSync(`/dev/${basename(readlinkSync(`/sys/dev/block/${mount.device}`))}`, 'r');
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}

/** The environment variable that makes a process flush the device of an inherited descriptor after each image. */
export function flushesLun(descriptor: number): Readonly<Record<string, string>> {
  return { GFS2_SR_LUN: String(descriptor) };
}
