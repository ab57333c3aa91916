/** Discards the free space of an SR, so that a thin array gets it back; see docs/space.md. */
import { setTimeout as sleep } from 'node:timers/promises';
import { listMounts } from '../../src/mounts.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { loadProvider } from '../providers/index.ts';
import { type BlockDevice, findBlockDevice } from './block-device.ts';
import { isOverloaded, latency, pauseAfter } from './trim-pace.ts';
import { takeTurn } from './trim-turn.ts';

/** Options of a run. */
export interface TrimOptions {
  /** Stops the run between two steps. The kernel first completes its present step. */
  readonly signal: AbortSignal;
  /** The maximum rate in bytes per second. Undefined to let only the latency of guests limit the rate. */
  readonly rate: number | undefined;
  /** Receives the progress, from 0 to 1, and the discarded bytes. */
  readonly onProgress: (progress: number, bytes: number) => void;
  /** Skips the run if a host has discarded all free space within this number of milliseconds. */
  readonly unlessWithin: number;
}

/**
 * Bytes of the filesystem for each step. This is a resource group of most gfs2 filesystems, in which no host can
 * allocate space during the step. It is also two whole groups of ext4, because older kernels mistake part of a group
 * for the whole group.
 */
const stepSize = 256n << 20n;
/** The smallest free extent that is worth a request, in bytes. */
const smallestExtent = 64 << 10;
/** Milliseconds for a step. After that, the storage counts as lost. */
const stepTimeout = 600_000;
/** Milliseconds to measure the latency of guests, before the first step and repeatedly while the storage is busy. */
const measureTime = 1_000;

/**
 * Discards the free space in the filesystem of an SR, step by step. Killing the process at any time is safe, because
 * only free blocks are discarded.
 *
 * @returns the number of discarded bytes, or the time of the last complete run if that is recent enough.
 * @throws PluginError `TrimRunning`, `TrimUnsupported`, `SRUnavailable`; the signal's reason; CommandError.
 */
export async function trimSr(sr: AttachedSr, options: TrimOptions): Promise<bigint | Date> {
  await requireUsable(sr);
  const device = requireDevice(sr);
  using turn = takeTurn(sr);
  const { last } = turn;
  if (last !== undefined && Math.abs(Date.now() - last.valueOf()) < options.unlessWithin) return last;
  const { signal, rate, onProgress } = options;
  await turn.begin();
  let discarded = 0n;
  let pauseTime = measureTime;
  let statistics = device.readStatistics();
  for (let offset = 0n; offset < device.size; offset += stepSize) {
    const before = await pause(pauseTime, statistics, device, signal);
    statistics = device.readStatistics();
    const start = performance.now();
    const bytes = await discard(sr.path, offset, turn.descriptor, signal);
    if (bytes === 'beyond the end') break;
    const took = performance.now() - start;
    const now = device.readStatistics();
    const pauseForRate = rate === undefined ? 0 : (Number(bytes) / rate) * 1000 - took;
    pauseTime = Math.max(
      pauseAfter({ took, during: latency(statistics, now), before }, pauseTime),
      pauseForRate,
    );
    statistics = now;
    discarded += bytes;
    onProgress(Number(offset + stepSize) / Number(device.size), Number(discarded));
  }
  turn.complete();
  return discarded;
}

/** Waits, and continues to wait while the storage is busy. Returns the latency during the last pause. */
async function pause(
  milliseconds: number,
  since: ReturnType<BlockDevice['readStatistics']>,
  device: BlockDevice,
  signal: AbortSignal,
): Promise<number | undefined> {
  let before = since;
  for (let pauseTime = milliseconds; ; pauseTime = measureTime) {
    await sleep(pauseTime, undefined, { signal }).catch(() => signal.throwIfAborted());
    const now = device.readStatistics();
    const found = latency(before, now);
    if (!isOverloaded(found)) return found;
    before = now;
  }
}

/** Discards the free space in one step of the filesystem. */
async function discard(
  path: string,
  offset: bigint,
  turn: number,
  signal: AbortSignal,
): Promise<bigint | 'beyond the end'> {
  const { run, CommandError } = await import('../../src/commands/run.ts');
  try {
    // Keep the normal I/O priority. A waiting fstrim would keep a resource group locked.
    const { stdout } = await run(
      'fstrim',
      ['-v', '-o', String(offset), '-l', String(stepSize), '-m', String(smallestExtent), path],
      { timeout: stepTimeout, inherit: [turn], signal },
    );
    return BigInt(/(\d+) bytes/.exec(stdout)?.[1] ?? 0);
  } catch (error) {
    // The loop uses the size of the device, which may be larger than the filesystem. The size that the filesystem
    // reports omits some of its blocks.
    const said = error instanceof CommandError ? error.stderr : '';
    if (offset > 0n && said.includes('Invalid argument')) return 'beyond the end';
    if (said.includes('not supported')) {
      throw unsupported(`The filesystem in ${path} cannot discard its free space.`);
    }
    throw error;
  }
}

async function requireUsable(sr: AttachedSr): Promise<void> {
  const { health } = await loadProvider(sr.provider);
  const state = await health?.(sr);
  if (state === undefined || state.usable) return;
  throw new PluginError(
    'SRUnavailable',
    `The free space of the SR ${sr.uuid} cannot be discarded now. ${state.health[1]}`,
  );
}

function requireDevice({ uuid, path }: AttachedSr): BlockDevice {
  const mount = listMounts().findLast((each) => each.path === path);
  if (mount === undefined || mount.root !== '/') {
    throw unsupported(
      `The SR ${uuid} is in a folder of a filesystem that others use, too: ${path}. Discard the free space of all of that with fstrim, if its owner wants it.`,
    );
  }
  const device = findBlockDevice(mount.device);
  if (device === undefined) {
    throw unsupported(
      `The SR ${uuid} is on ${mount.type}, which has no block device of its own to discard on.`,
    );
  }
  if (!device.discards) {
    throw unsupported(
      `The storage of the SR ${uuid} (${mount.source}) takes no discards. If its array is thin, switch on thin provisioning and UNMAP for the LUN.`,
    );
  }
  return device;
}

function unsupported(message: string): PluginError {
  return new PluginError('TrimUnsupported', message);
}
