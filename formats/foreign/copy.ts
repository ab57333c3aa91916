/** Copies single images, without their parents, by QEMU's tools. */
import { realpathSync } from 'node:fs';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Inherited } from '../driver/index.ts';
import type { ImageFormat } from '../index.ts';
import type { CopySource } from '../tools/data-size.ts';
import { qemuImg, reportPercent } from '../tools/qemu-img.ts';
import type { OpenImage } from './drivers/driver.ts';
import type { ForeignImage } from './drivers/image.ts';
import { sourceDriver } from './drivers/index.ts';
import { type BlockNode, fileNode, limit, toName } from './drivers/nodes.ts';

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
  return sourceDriver(format).isEmpty?.(realpathSync(file)) ?? false;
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
 * Compares the data that an image stores itself with its copy. An image with small units is compared with its parents.
 *
 * @throws PluginError `CopyDiffers`; as qemuImg.
 */
export async function checkCopy(
  { file: source, whole, alone, hasSmallUnits }: OpenImage,
  { file, format }: EmptyImage,
  { signal, report }: Copying,
): Promise<void> {
  const [original, parents] = hasSmallUnits ? [whole, {}] : [alone, { backing: null }];
  const copy = { driver: format, file: fileNode(file), ...(format === 'qcow2' ? parents : {}) };
  const { exitCode } = await qemuImg(['compare', '-p', toName(original), toName(copy)], file, {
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
 * @throws as the driver's open.
 */
export async function openImage([image, ...parents]: readonly ForeignImage[]): Promise<OpenImage> {
  if (image === undefined) throw new RangeError('There is no image to be copied.');
  return await sourceDriver(image.format).open([image, ...parents]);
}

/** Describes the data that a copy of an image would have, without its parents. */
export function copySourceOf(image: ForeignImage): CopySource {
  return sourceDriver(image.format).copySource(image);
}
