/**
 * Writes the content of a qcow2 image into its parent. `qemu-img commit` and `block-commit` do not fit: they keep or write trimmed parts
 * as data, copy in large units, and take time for the empty parts of a disk.
 */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { PluginError } from '../../src/smapi/errors.ts';
import { noSpace } from '../../src/storage-errors.ts';
import type { MergeOptions } from '../driver/index.ts';
import { isPreallocated } from '../raw/preallocation.ts';
import { qemuImg, reportPercent } from '../tools/qemu-img.ts';
import { readQcow2Header } from './header.ts';

/** Milliseconds to process all data of an image, or to check its tables. */
export const processingLimit = 7 * 24 * 3_600_000;

/** QEMU's options for an image without QEMU's own locks. They would refuse an image that a running disk reads. */
export function unlocked(filename: string, driver = 'qcow2'): Readonly<Record<string, unknown>> {
  return { driver, file: { driver: 'file', filename, locking: 'off' } };
}

export function nameOf(options: Readonly<Record<string, unknown>>): string {
  return `json:${JSON.stringify(options)}`;
}

/**
 * Whether a merge changes only parts of the parent that the child hides. A disk that reads the parent meanwhile knows neither its new
 * tables nor its new length.
 */
export function hidesItsMerge(child: string, parent: string): boolean {
  const unitOf = (file: string): number => {
    const { cluster, hasSubclusters } = readQcow2Header(file);
    return hasSubclusters ? cluster / 32 : cluster;
  };
  return readQcow2Header(child).backing?.format === 'raw' || unitOf(parent) <= unitOf(child);
}

/** Copies the child's data into a parent of the same size, and frees the parts that are zeros in the child. A preallocated parent keeps them. */
export async function writeIntoParent(
  child: string,
  parent: string,
  format: string,
  { inherit, signal, rate, onProgress, direct, isBelowDisk }: MergeOptions,
): Promise<void> {
  const cache = direct === true ? 'none' : 'writeback';
  // The limit is on reads, because -r would count trimmed parts, too.
  const limit = rate === undefined ? [] : ['--object', `throttle-group,id=rate,x-bps-read=${rate}`];
  const source =
    rate === undefined
      ? unlocked(child)
      : { driver: 'throttle', 'throttle-group': 'rate', file: unlocked(child) };
  const zeros = isPreallocated(parent) ? ['-S', '0'] : [];
  // Opened first, because the kernel reports a failed write only to descriptors that were open then.
  const fd = openSync(parent, 'r');
  try {
    // With -B, qemu-img leaves out the parts that the child does not store. It ignores the name.
    const { stderr } = await qemuImg(
      [
        ...[
          'convert',
          '-p',
          '-n',
          '-B',
          'parent',
          '-T',
          cache,
          '-t',
          cache,
          '-O',
          format,
          ...zeros,
          ...limit,
        ],
        ...[nameOf(source), nameOf(unlocked(parent, format))],
      ],
      child,
      {
        ...{
          inherit,
          signal,
          timeout: processingLimit,
          inBackground: isBelowDisk !== true,
          diesWithUs: true,
        },
        onOutput: reportPercent(onProgress),
      },
    );
    // qemu-img exits with success if it cannot write the last tables.
    const failure = /^qemu-img: (?!warning).*/m.exec(stderr)?.[0];
    if (failure !== undefined) throw toError(parent, failure);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

function toError(parent: string, failure: string): Error {
  return /No space left|quota exceeded/.test(failure)
    ? noSpace(`the image ${parent}`, parent, failure)
    : new PluginError('ImageToolFailed', `A command failed for the image ${parent}: ${failure}`);
}
