/** Locks the images that a call uses; see docs/internals/sr-format.md. */
import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { mayRunHere, stopOrphanedDisks } from '../../datapath/running/index.ts';
import { readChain } from '../../formats/chain/index.ts';
import { formatDriver, type Inherited } from '../../formats/index.ts';
import {
  findSrImage,
  findUser,
  type ImageUse,
  interruptMerges,
  lockToRead,
  lockToWrite,
  type SrImage,
} from '../../formats/locks/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { type AttachedSr, imagesAreLocal } from '../attached/attached.ts';
import type { Intent } from '../catalog/intents.ts';
import type { VolumeRow } from '../catalog/volumes.ts';
import { imageFile } from '../layout/sr-folder.ts';
import { commitFreedBlocks, emptyRemovedImage, mayBeRemoved } from './freed-blocks.ts';
import { describeVolume, volumesInUse } from './in-use.ts';
import { volumeUri } from './uri.ts';

/** `change` locks an image exclusively, to change or remove it. `read` shares the lock with other readers. */
export type Purpose = 'change' | 'read';

/**
 * Milliseconds to retry a lock. On a local SR, another process may hold it for a short check. On a shared SR, the
 * kernel of another host may hold a released lock for a while.
 */
const timeout = { local: 100, shared: 1_000 };

/** The error for a volume that another host uses. */
export class VolumeInUseElsewhere extends PluginError {
  /** The uuid of the other host. */
  readonly host: string;

  constructor(host: string, message: string) {
    super('VolumeInUse', message);
    this.host = host;
  }
}

/** A locked image. */
interface AcquiredImage {
  readonly use: ImageUse;
  readonly purpose: Purpose;
  /** The descriptor of the open image. Undefined if its file is missing. */
  readonly fd: number | undefined;
}

/** The images that a call has locked, until this is disposed of. Each image is locked once. */
export class ImageLocks implements Disposable {
  readonly #sr: AttachedSr;
  readonly #acquired = new Map<string, AcquiredImage>();
  readonly #unneeded: Intent[] = [];

  constructor(sr: AttachedSr) {
    this.#sr = sr;
  }

  /**
   * Locks an image, unless this call has locked it already. Returns false if another process uses it. Merges below
   * the image stop.
   */
  async acquire(image: Intent, purpose: Purpose = 'change'): Promise<boolean> {
    if (this.#acquired.has(image.uuid)) return true;
    const place = srImage(this.#sr.path, image);
    const limit = imagesAreLocal(this.#sr) ? timeout.local : timeout.shared;
    const use = await (purpose === 'change' ? lockToWrite(place, limit) : lockToRead(place, limit));
    if (use === undefined) return false;
    using taken = new DisposableStack();
    taken.use(use);
    const fd = openImage(place.file);
    if (fd !== undefined) taken.adopt(fd, closeSync);
    const listChain = (): readonly string[] =>
      fd === undefined ? [] : uuidsOfChain(place.file, image.format);
    if ((await interruptMerges(place, purpose === 'change', listChain)) !== undefined) return false;
    taken.move();
    this.#acquired.set(image.uuid, { use, purpose, fd });
    return true;
  }

  /**
   * Locks the image of a volume.
   *
   * @param refused the operation that fails if the volume is in use, for the error message, such as `it is
   * destroyed`.
   * @returns whether the image has a file.
   * @throws PluginError `VolumeInUse`; {@link VolumeInUseElsewhere}.
   */
  async acquireVolume(row: VolumeRow, refused: string, purpose: Purpose = 'change'): Promise<boolean> {
    if (!(await this.acquire(row.image, purpose)) && !(await this.#acquireAfterCleanup(row, purpose))) {
      throw refusal(this.#sr.path, row, refused);
    }
    return this.#acquired.get(row.image.uuid)?.fd !== undefined;
  }

  /** Ends the disk on this host if no VM uses it any more, and then locks its image. */
  async #acquireAfterCleanup(row: VolumeRow, purpose: Purpose): Promise<boolean> {
    const uri = volumeUri(this.#sr.path, row);
    if (!mayRunHere(uri)) return false;
    await stopOrphanedDisks(uri);
    return await this.acquire(row.image, purpose);
  }

  /** Returns descriptors for a tool to inherit. They keep the images locked until the tool exits. */
  inherit(...images: readonly Intent[]): Inherited {
    return images.flatMap(({ uuid }) => this.#acquired.get(uuid)?.use.descriptors ?? []);
  }

  /** Whether a locked image still has its file. */
  hasFile(image: Intent): boolean {
    const fd = this.#acquired.get(image.uuid)?.fd;
    return fd !== undefined && fstatSync(fd).nlink > 0;
  }

  /**
   * On a shared SR, empties these removed images when their locks are released. The caller makes sure that no process
   * reads them through a child.
   */
  discardData(images: readonly Intent[]): void {
    this.#unneeded.push(...images);
  }

  /** Releases the locks. This also frees the blocks of removed images, which takes long for big images. */
  [Symbol.dispose](): void {
    const acquired = [...this.#acquired.values()];
    const needsCommit =
      !imagesAreLocal(this.#sr) && acquired.some(({ fd }) => fd !== undefined && mayBeRemoved(fd));
    for (const image of needsCommit ? this.#unneeded : []) {
      const { purpose, fd } = this.#acquired.get(image.uuid) ?? {};
      if (purpose === 'change' && fd !== undefined) emptyRemovedImage(fd, imageFile(this.#sr.path, image));
    }
    for (const { use, fd } of acquired) {
      use[Symbol.dispose]();
      if (fd !== undefined) closeSync(fd);
    }
    if (needsCommit) commitFreedBlocks(this.#sr.path);
  }
}

/** Describes an image of an SR for the functions that lock it. */
export function srImage(folder: string, image: Intent): SrImage {
  const file = imageFile(folder, image);
  const found = findSrImage(file, formatDriver(image.format).staysOpen);
  if (found === undefined) throw new RangeError(`${file} is no image of an SR.`);
  return found;
}

/** Reads the uuids of an image and its ancestors from their headers. */
function uuidsOfChain(file: string, format: Intent['format']): readonly string[] {
  return readChain(file, format).images.map(({ path }) => path.replace(/^.*\/|\..*$/g, ''));
}

function refusal(folder: string, row: VolumeRow, refused: string): Error {
  const user = findUser(srImage(folder, row.image));
  if (user.where !== 'host') return volumesInUse([row], refused);
  return new VolumeInUseElsewhere(
    user.uuid,
    `The volume ${describeVolume(row)} is in use on the host ${user.uuid}. Shut down the VM there, or unplug the disk, before ${refused}.`,
  );
}

function openImage(file: string): number | undefined {
  try {
    // O_NONBLOCK: a FIFO in an image's place must not stop us.
    return openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
