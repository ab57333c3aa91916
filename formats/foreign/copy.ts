/** Copies single images, without their parents, by QEMU's tools. */
import { closeSync, openSync, realpathSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Inherited } from '../driver/index.ts';
import { formatDriver, type ImageFormat } from '../index.ts';
import { qemuImg, reportPercent } from '../tools/qemu-img.ts';
import { writeVhdView } from '../vhd/content.ts';
import { readVhdHeader } from '../vhd/header.ts';
import type { ForeignImage } from './image.ts';

/** Milliseconds for all data of an image. */
const limit = 7 * 24 * 3_600_000;

/** A new image of this plugin's SR. It reads as its parent, or as zeros. */
export interface EmptyImage {
  readonly file: string;
  readonly format: ImageFormat;
  readonly parent: { readonly file: string; readonly format: ImageFormat } | undefined;
}

/** Options to copy an image, or to compare it with its copy. */
export interface Copying {
  readonly signal: AbortSignal;
  /** Receives the progress, from 0 to 1. */
  readonly report: (progress: number) => void;
}

/** Whether an image stores nothing itself. In other SRs, snapshots can be such images. False if unknown. */
export function isEmptyImage({ file, format }: ForeignImage): boolean {
  return formatDriver(format).isEmpty(realpathSync(file));
}

/** The options of QEMU's blockdev-add. */
type BlockNode = Readonly<Record<string, unknown>>;

/** An image as QEMU's tools open it: `whole` with its parents, and `alone` without them. */
export interface OpenImage extends Disposable {
  readonly file: string;
  readonly whole: BlockNode;
  readonly alone: BlockNode;
}

/**
 * Copies the data that an image stores itself, without that of its parents. The copy is not durable yet.
 *
 * @throws PluginError as qemuImg.
 */
export async function copyImage(
  { whole }: OpenImage,
  { file, format, parent }: EmptyImage,
  inherit: Inherited,
  { signal, report }: Copying,
): Promise<void> {
  // With a parent, zeros must be written too, because they hide the parent's data.
  const onto = parent === undefined ? ['--target-is-zero'] : ['-B', parent.file, '-F', parent.format];
  const how = ['-p', '-n', ...onto, '-W', '-O', format];
  await qemuImg(['convert', ...how, toName(whole), file], file, {
    signal,
    timeout: limit,
    inherit,
    diesWithUs: true,
    onOutput: reportPercent(report),
  });
}

/**
 * Compares the data that an image stores itself with its copy.
 *
 * @throws PluginError `CopyDiffers`; as qemuImg.
 */
export async function checkCopy(
  { file: source, alone }: OpenImage,
  { file, format }: EmptyImage,
  { signal, report }: Copying,
): Promise<void> {
  const copy = { driver: format, file: fileNode(file), ...(format === 'qcow2' ? { backing: null } : {}) };
  const { exitCode } = await qemuImg(['compare', '-p', toName(alone), toName(copy)], file, {
    signal,
    timeout: limit,
    // 1: the images differ (qemu-img(1)).
    expect: [0, 1],
    onOutput: reportPercent(report),
  });
  if (exitCode === 0) return;
  throw new PluginError(
    'CopyDiffers',
    `The copy of ${source} differs from the original. Stop all writes to the original, check its storage, and repeat the command.`,
  );
}

/**
 * Whether a disk has the same content as an image of this plugin, each with its parents. A VM can start on the image meanwhile.
 *
 * @param chain from the disk's image to the root.
 * @throws as openImage and qemuImg.
 */
export async function hasSameContent(
  chain: readonly ForeignImage[],
  file: string,
  format: ImageFormat,
): Promise<boolean> {
  using opened = new DisposableStack();
  let source: BlockNode | undefined;
  for (let index = chain.length - 1; index >= 0; index -= 1) {
    const { alone } = opened.use(await openImage(chain.slice(index)));
    source = source === undefined ? alone : { ...alone, backing: source };
  }
  if (source === undefined) throw new RangeError('There is no image to be compared.');
  const copy = { driver: format, file: fileNode(file), 'force-share': true };
  const options = { timeout: limit, expect: [0, 1], diesWithUs: true };
  return (await qemuImg(['compare', toName(source), toName(copy)], file, options)).exitCode === 0;
}

/**
 * Opens an image to be copied.
 *
 * @param chain from the image to the root.
 * @throws PluginError `ImageDamaged`; as writeVhdView.
 */
export async function openImage(chain: readonly ForeignImage[]): Promise<OpenImage> {
  const [image, parent] = chain;
  if (image === undefined) throw new RangeError('There is no image to be copied.');
  const { file, format } = image;
  if (format === 'vhd' && parent === undefined && readVhdHeader(realpathSync(file)).maker !== 'tap') {
    // Other programs than blktap write whole blocks, at offsets that a view cannot refer to. QEMU reads these images correctly.
    const vpc = { driver: 'vpc', force_size_calc: 'current_size', file: fileNode(file) };
    return { file, whole: vpc, alone: vpc, [Symbol.dispose]: () => undefined };
  }
  const view = format === 'vhd' ? await openView(chain, image) : undefined;
  const data = view?.node ?? fileNode(file);
  const close = (): void => view?.close();
  if (format === 'raw') return { file, whole: data, alone: data, [Symbol.dispose]: close };
  const node = { driver: 'qcow2', file: data };
  if (format === 'qcow2' && statSync(file).isFile()) await requireWhole(file, { ...node, backing: null });
  const backing = parent === undefined ? null : below(chain.slice(1));
  return { file, whole: { ...node, backing }, alone: { ...node, backing: null }, [Symbol.dispose]: close };
}

/** Refuses a truncated qcow2 file. QEMU reads its missing part as zeros, so the copy would compare as equal. */
async function requireWhole(file: string, alone: BlockNode): Promise<void> {
  // Other findings, such as wrong reference counts, do not affect reads.
  const options = { timeout: limit, expect: [0, 1, 2, 3], diesWithUs: true };
  const { stderr } = await qemuImg(['check', toName(alone)], file, options);
  if (!stderr.includes('exceeding the end of the file')) return;
  throw new PluginError(
    'ImageDamaged',
    `The image ${file} refers to data beyond the end of its file. Copy it again from its origin, or restore it from a backup.`,
  );
}

/** The parents of an image. They are given explicitly, so that QEMU does not follow the paths in the headers. */
function below(chain: readonly ForeignImage[]): BlockNode | null {
  const [image] = chain;
  if (image === undefined) return null;
  // A view is complete, so QEMU never reads from its parent. It only needs to know that there is one.
  if (image.format === 'vhd') return { driver: 'null-co', size: Number(image.size), 'read-zeroes': true };
  const backing = image.format === 'qcow2' ? { backing: below(chain.slice(1)) } : {};
  return { driver: image.format, file: fileNode(image.file), ...backing };
}

/** Makes a qcow2 view of a VHD image for QEMU. Its tables are in an unlinked file, so a crash leaves no file behind. */
async function openView(
  chain: readonly ForeignImage[],
  { file, size, used }: ForeignImage,
): Promise<{ readonly node: BlockNode; close(): void }> {
  const path = join(tmpdir(), `gfs2-sr-import-${crypto.randomUUID()}`);
  const fd = openSync(path, 'wx+', 0o600);
  try {
    rmSync(path);
    const found = statSync(file);
    await writeVhdView(fd, chain, Number(size), found.isBlockDevice() ? Number(used) : found.size);
  } catch (error) {
    closeSync(fd);
    throw error;
  }
  const backing = { driver: 'raw', file: fileNode(file) };
  const node = { driver: 'qcow2', file: fileNode(`/proc/${process.pid}/fd/${fd}`), backing };
  return { node, close: () => closeSync(fd) };
}

/** QEMU's options for a file or a block device. */
export function fileNode(filename: string): BlockNode {
  return { driver: statSync(filename).isBlockDevice() ? 'host_device' : 'file', filename };
}

function toName(node: BlockNode): string {
  return `json:${JSON.stringify(node)}`;
}
