import { basename } from 'node:path';
import { run, writeToKernel } from './host-command.ts';
import { mapOf, mapOver, resizeMap } from './multipath.ts';
import { type DiskPath, isRunning } from './paths.ts';
import { readSize, unitFile } from './sysfs.ts';

/** The size of a LUN over one path, in bytes. */
export interface PathSize<Path extends DiskPath = DiskPath> {
  readonly path: Path;
  /** The size that the LUN itself reports (READ CAPACITY); undefined if it did not answer. */
  readonly reported: bigint | undefined;
  /** The size that the kernel shows. */
  readonly seen: bigint;
}

/** The sizes of a LUN after a rescan. */
export interface LunSizes<Path extends DiskPath = DiskPath> {
  readonly paths: readonly PathSize<Path>[];
  /** Absent if there is no multipath map. */
  readonly map?: { readonly device: string; readonly seen: bigint };
}

/** Milliseconds to rescan one disk. */
const timeout = 15_000;

/**
 * Makes the kernel read a LUN's size again over every working path. Then resizes the multipath map, if all
 * its paths agree.
 */
export async function rescanLun<Path extends DiskPath>(
  scsiId: string,
  over: readonly Path[],
): Promise<LunSizes<Path>> {
  const paths = await Promise.all(over.map(rescanPath));
  const map = mapOf(scsiId);
  if (map === undefined) return { paths };
  const [size, ...others] = new Set(
    paths.filter(({ path }) => mapOver(basename(path.device)) !== undefined).map(({ seen }) => seen),
  );
  if (size !== undefined && others.length === 0 && readSize(map.device) !== size) await resizeMap(map);
  return { paths, map: { device: `/dev/mapper/${map.name}`, seen: readSize(map.device) } };
}

/** Makes the kernel read the size of one path again, if the LUN reports another one. */
export async function rescanPath<Path extends DiskPath>(path: Path): Promise<PathSize<Path>> {
  const name = basename(path.device);
  if (!isRunning(path)) return { path, reported: undefined, seen: readSize(name) };
  const reported = await readCapacity(path.device);
  if (reported !== undefined && reported !== readSize(name)) {
    await writeToKernel(unitFile(name, 'rescan'), '1', timeout).catch(() => {});
  }
  return { path, reported, seen: readSize(name) };
}

/** Reads a disk's capacity in bytes; undefined if the disk does not answer. */
async function readCapacity(device: string): Promise<bigint | undefined> {
  try {
    const { stdout } = await run('sg_readcap', ['--16', '--brief', device], { timeout });
    return parseCapacity(stdout);
  } catch {
    return undefined;
  }
}

/**
 * Parses the output of `sg_readcap --brief`: the number of blocks and their size in bytes, such as `0x800000
 * 0x200`. A LUN without a valid size reports -1 as its last block, which sg_readcap prints as 0 blocks.
 */
export function parseCapacity(text: string): bigint | undefined {
  const [, blocks, blockSize] = /^(0x[0-9a-f]+) (0x[0-9a-f]+)/i.exec(text.trim()) ?? [];
  const size = BigInt(blocks ?? 0) * BigInt(blockSize ?? 0);
  return size === 0n ? undefined : size;
}
