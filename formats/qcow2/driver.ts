/** Makes qcow2 images, and changes them by qemu-img. Each call states the formats, so that qemu-img never guesses them. */
import { closeSync, fsyncSync, openSync, rmSync, statSync } from 'node:fs';
import { syncFile } from '../../src/atomic-file.ts';
import type { FormatDriver, Inherited } from '../driver/index.ts';
import { rawFormat } from '../raw/driver.ts';
import { isPreallocated, preallocate, stepBesideGuest } from '../raw/preallocation.ts';
import { eachStoredPart, mapImage } from '../tools/allocation-map.ts';
import { qemuImg } from '../tools/qemu-img.ts';
import { writeEmptyImage } from './empty-image.ts';
import { hasNoClusters, readQcow2Header } from './header.ts';
import { processingLimit as limit, nameOf, unlocked, writeIntoParent } from './merge.ts';
import { estimateOverlap } from './overlap.ts';
import { Tables } from './tables.ts';
import { requireWholeQcow2 } from './whole.ts';

/** qcow2 images. */
export const qcow2Format: FormatDriver = {
  granularity: 512n,
  maximum: 16n << 40n,
  parents: ['raw', 'qcow2'],
  child: 'qcow2',
  isSharable: false,
  isKnownToQemu: true,
  staysOpen: false,
  changesParent: true,

  findMissingTool: () => undefined,

  create(file, bytes, backing) {
    const fd = openSync(file, 'wx', 0o600);
    try {
      // Does not open the parents, so that the time does not depend on the length of the chain.
      writeEmptyImage(fd, bytes, backing);
      fsyncSync(fd);
    } catch (error) {
      rmSync(file, { force: true });
      throw error;
    } finally {
      closeSync(fd);
    }
  },

  async grow(file, bytes, inherit) {
    if (readQcow2Header(file).size >= bytes) return;
    await qemuImg(['resize', '-q', '-f', 'qcow2', file, String(bytes)], file, { inherit });
    syncFile(file);
  },

  requireWhole: requireWholeQcow2,

  readHeader: (file) => readQcow2Header(file),

  isEmpty: (file) => hasNoClusters(file),

  eachHeld: (file, take) => mapImage(alone(file), file, Number(readQcow2Header(file).size), take),

  eachStored: (file, take, signal) =>
    eachStoredPart(alone(file), file, Number(readQcow2Header(file).size), take, signal),

  estimateFreed: estimateOverlap,

  async setBacking(file, backing, inherit) {
    const parent = backing === undefined ? ['-b', ''] : ['-b', backing.name, '-F', backing.format ?? ''];
    await qemuImg(['rebase', '-q', '-u', '-f', 'qcow2', ...parent, file], file, { inherit });
    syncFile(file);
  },

  canReplace: () => true,

  async mergeIntoParent(child, parent, options) {
    const { size, backing } = readQcow2Header(child);
    const format = backing?.format === 'raw' ? 'raw' : 'qcow2';
    const hasLeaks = format === 'qcow2' && hasHiddenLeaks(parent);
    if (format === 'raw') {
      const length = statSync(parent).size;
      if (isPreallocated(parent))
        await preallocate(parent, length, Number(size), { signal: options.signal, step: stepBesideGuest });
      await rawFormat.grow(parent, size, options.inherit);
    } else if (readQcow2Header(parent).size < size) {
      const args = ['resize', '-q', nameOf(unlocked(parent)), String(size)];
      await qemuImg(args, parent, { inherit: options.inherit });
    }
    await writeIntoParent(child, parent, format, options);
    if (hasLeaks) await freeLeaks(parent, options.inherit, options.signal);
  },

  async check(file, inherit, signal) {
    const { stdout } = await qemuImg(['check', '-U', '--output=json', nameOf(alone(file))], file, {
      inherit,
      signal,
      timeout: limit,

      // 2: corruptions, 3: leaks (qemu-img(1)).
      expect: [0, 2, 3],
    });
    const {
      leaks = 0,
      corruptions = 0,
      'check-errors': errors = 0,
    } = JSON.parse(stdout) as Record<string, number>;
    return { leaks, corruptions: corruptions + errors };
  },

  freeLeaks,
};

/** qemu-img writes the tables in a safe order, so that a crash leaves only leaks. */
async function freeLeaks(file: string, inherit: Inherited, signal?: AbortSignal): Promise<void> {
  await qemuImg(['check', '-q', '-r', 'leaks', nameOf(alone(file))], file, {
    inherit,
    ...(signal === undefined ? {} : { signal }),
    timeout: limit,
    expect: [0, 3],
  });
  syncFile(file);
}

/** A killed process can leave counted clusters behind the end of the file. `qemu-img check` finds them only after the file has grown. */
function hasHiddenLeaks(file: string): boolean {
  using tables = new Tables(file);
  return tables.isCountedFrom(Math.ceil(tables.length / tables.header.cluster));
}

/** QEMU's options for an image without the parents that its header names. */
function alone(filename: string): Readonly<Record<string, unknown>> {
  return { ...unlocked(filename), backing: null };
}
