/**
 * Makes and changes VHD images by vhd-util. QEMU's tools do not work, because they ignore the parents and the bitmaps of sectors. They
 * would read garbage from sectors that the image does not store, such as an old footer.
 */
import { closeSync, fsyncSync, openSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { syncFile } from '../../src/atomic-file.ts';
import { faultPoint } from '../../src/fault-point.ts';
import { tryLock } from '../../src/locks/flock.ts';
import type { FormatDriver, Inherited } from '../driver/index.ts';
import { truncated } from '../driver/truncated.ts';
import { listBlocks, listHeldParts, readVhdHeader, takeUuidOfParent, vhdBlockSize } from './header.ts';
import { findMissingVhdUtil, vhdUtil } from './vhd-util.ts';

const mebibyte = 1n << 20n;

/** Addresses in the format end at 2 TiB. Disks of at most 2040 GiB fit below with their tables. */
const maximum = 2040n << 30n;

/**
 * Each image gets a table for the biggest disk, of 4 MiB. So a resize only changes the size in both footers. Otherwise, it would move the
 * table, which needs a journal, and vhd-util may not recover that after a host was lost.
 */
const tableFor = ['-S', String(maximum / mebibyte)];

/** Milliseconds to process all data of an image. */
const limit = 7 * 24 * 3_600_000;

/** VHD images: dynamic ones, and differencing ones with a parent. */
export const vhdFormat: FormatDriver = {
  granularity: vhdBlockSize,
  maximum,
  parents: ['vhd'],
  child: 'vhd',
  isSharable: false,
  isKnownToQemu: false,
  staysOpen: false,
  changesParent: false,

  findMissingTool: findMissingVhdUtil,

  async create(file, bytes, backing) {
    // vhd-util overwrites this file. So the file has the right mode, and vhd-util inherits its lock.
    const fd = openSync(file, 'wx+', 0o600);
    try {
      tryLock(fd, 'exclusive');
      // -e: use this parent even if it is empty. Otherwise, vhd-util would open its parents and use one of them.
      const args =
        backing === undefined
          ? ['create', '-n', file, '-s', String(bytes / mebibyte), ...tableFor]
          : ['snapshot', '-e', '-n', file, '-p', join(dirname(file), backing.name), ...tableFor];
      await vhdUtil(args, file, { inherit: [fd] });
      await setSize(file, bytes, [fd]);
      if (backing !== undefined) takeUuidOfParent(fd);
      fsyncSync(fd);
    } catch (error) {
      rmSync(file, { force: true });
      throw error;
    } finally {
      closeSync(fd);
    }
  },

  async grow(file, bytes, inherit) {
    await setSize(file, bytes, inherit);
    syncFile(file);
  },

  async recover(file, inherit) {
    if (readVhdHeader(file).hasMatchingFooters) return;
    // Any change of a field copies the footer at the end to the start.
    await vhdUtil(['set', '-n', file, '-f', 'hidden', '-v', '0'], file, { inherit });
    syncFile(file);
  },

  requireWhole(file) {
    // tapdisk writes only the used sectors of a block, and the footer when it closes the image. So the last block may be incomplete.
    const last = listBlocks(file).reduce((highest, { place }) => Math.max(highest, place), 0);
    const { size } = statSync(file);
    if (size < last) throw truncated(file, size, last);
  },

  estimateFreed(child, parent) {
    const held = new Set(listBlocks(parent).map(({ index }) => index));
    return listBlocks(child).filter(({ index }) => held.has(index)).length * Number(vhdBlockSize);
  },

  readHeader: (file) => readVhdHeader(file),

  isEmpty: (file) => listHeldParts(file).length === 0,

  eachHeld(file, take) {
    for (const part of listHeldParts(file)) take(part);
  },

  async setBacking(file, backing, inherit) {
    if (backing === undefined) throw new RangeError(`The image ${file} cannot be made to build on nothing.`);
    await vhdUtil(['modify', '-n', file, '-p', join(dirname(file), backing.name)], file, { inherit });
    syncFile(file);
  },

  // A child identifies its parent by uuid. All images of a tree have the same one; see takeUuidOfParent.
  canReplace: (parent, child) => readVhdHeader(parent).uuid === readVhdHeader(child).uuid,

  async mergeIntoParent(child, parent, { inherit, signal, onProgress }) {
    // vhd-util crashes if the last footer of the child is missing, as after a host was lost. A killed merge may have changed the size of
    // the parent in only one footer.
    for (const file of [parent, child]) await vhdFormat.recover?.(file, inherit);
    await vhdFormat.grow(parent, readVhdHeader(child).size, inherit);
    await vhdUtil(['coalesce', '-p', '-n', child], child, {
      inherit,
      signal,
      timeout: limit,
      inBackground: true,
      onOutput(text) {
        faultPoint('merge.writing');
        const percent = /([\d.]+)%\s*$/.exec(text)?.[1];
        if (percent !== undefined) onProgress(Number(percent) / 100);
      },
    });
  },
};

async function setSize(file: string, bytes: bigint, inherit: Inherited): Promise<void> {
  if (readVhdHeader(file).size >= bytes) return;
  await vhdUtil(['resize', '-f', '-n', file, '-s', String(bytes / mebibyte)], file, { inherit });
}
