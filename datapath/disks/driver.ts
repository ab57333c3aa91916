/** The interface of disk drivers. Each scheme has a driver and a line in schemes/index.ts. */
import { hostUptime } from '../../src/proc.ts';
import type { Result } from '../../src/smapi/interface.ts';
import {
  type ActivationMode,
  type ActivationRecord,
  type ActivationState,
  diskKey,
  type RecordGuard,
  SchemeChanged,
} from './activation-state.ts';
import type { CopyRecord, CopyState } from './copies.ts';
import { type FileUri, parseFileUri } from './file-uri.ts';
import { tolerate } from './lossy.ts';
import type { DiskMeters } from './meters.ts';
import type { RemoteExport } from './remote-export.ts';
import type { RunningDisk } from './running-disk.ts';

/** A disk: an image that a URI names. */
export interface Disk extends FileUri {
  readonly key: string;
  /** The URI as the caller gave it. */
  readonly uri: string;
}

/** A request to activate a disk. */
export interface Activation {
  readonly disk: Disk;
  readonly domain: string;
  readonly mode: ActivationMode;
}

/** One way to reach a disk, as Datapath.attach answers it. */
export type Implementation = Result<'Datapath.attach'>['implementations'][number];

/** Pauses disks while their storage is full. */
export interface Pausing<R extends ActivationRecord> {
  /** Whether a disk whose process runs is paused. */
  isPaused(key: string, record: R): boolean;
  /** Pauses a disk, or completes its pause. Returns false, and logs the reason, if that is not possible now. */
  pause(key: string, record: R): Promise<boolean>;
  /** Resumes a disk. Returns false, and logs the reason, if that is not possible now. */
  resume(key: string, record: R): Promise<boolean>;
  /** Lets the waiting requests of a paused disk pass. The disk stays paused. */
  letPass(key: string, record: R): Promise<void>;
  /** Serves a disk again that a dead call left without service. The disk's users wait for that. */
  serveAgain?(key: string, record: R): Promise<void>;
}

/** Copies running disks to other storage; see copies.ts. */
export interface Copying<Server> {
  /** The process that serves a disk, and copies it. */
  processOf(server: Server): number;
  /**
   * Starts a recorded copy of an active disk. The caller holds the disk's state.
   *
   * @throws PluginError `CopyUnderWay`, `CopyFailed`, `TargetTooSmall`, `DiskUnresponsive`.
   */
  begin(disk: Disk, server: Server, copy: CopyRecord, remote: RemoteExport): Promise<void>;
  /**
   * The state of a copy whose disk runs. Records the outcome of a copy that has ended.
   *
   * @throws PluginError `DiskUnresponsive`.
   */
  poll(copy: CopyRecord): Promise<CopyState>;
  /** Cancels a copy whose disk runs. Its outcome is a failure. */
  cancel(copy: CopyRecord): Promise<void>;
}

/**
 * Serves the disks of one datapath, and holds the locks of their images meanwhile. A server is a loop device
 * or a process. The caller must hold a disk's state for `find` and all members below it.
 *
 * `lossy` is for Datapath.detach: a failed flush is only logged, and timeouts are shorter.
 */
export interface DiskDriver<R extends ActivationRecord, Server> {
  readonly scheme: string;
  /** The name and description that Plugin.query answers. */
  readonly title: string;
  readonly description: string;
  readonly isRecord: RecordGuard<R>;
  /** Whether several guests and hosts can write to one disk at once. */
  readonly isSharable: boolean;
  /** Set if the volumes of SRs are disks of this scheme. */
  readonly servesVolumes?: true;
  /** Whether a guest's flush of an image on gfs2 misses the array. */
  dropsFlushes?(record: R): boolean;
  /** Set if a disk keeps to the limits of its URI; see limits.ts. */
  readonly hasLimits?: true;
  /** Absent if disks cannot be paused. Their guests then get errors when the storage is full. */
  readonly pausing?: Pausing<R>;
  /** Gives a written disk a part of its cache; see cache-budget.ts. Returns false if that is not possible now. */
  setCachePart?(key: string, record: R, part: number): Promise<boolean>;
  /** Absent if disks cannot be copied while they run. */
  readonly copying?: Copying<Server>;
  /**
   * The path of a socket that receives a connection by SCM_RIGHTS. The sender then writes the active disk by
   * NBD over that connection, under any export name. Absent if the driver has no NBD server.
   */
  takeConnection?(disk: Disk, server: Server, record: R): Promise<string>;
  /**
   * Reads a URI. Absent if the scheme names images in files. The path is the disk's name in messages.
   *
   * @throws PluginError `BadUri`.
   */
  readonly addressOf?: (uri: string) => FileUri;

  /**
   * Checks that this host can serve a disk. Changes nothing.
   *
   * @throws PluginError `ImageMissing`, `NotAnImage`, and errors for missing tools.
   */
  check(disk: Disk): Promise<void> | void;
  /**
   * The ways to reach a disk, best first. They stay valid until the disk is detached, even if its image
   * changes.
   */
  listImplementations(disk: Disk): Promise<readonly Implementation[]> | readonly Implementation[];
  /** Whether a device of nbd-client would lack the disk's last sector; see `deviceSize`. Absent if that is impossible or unknown. */
  isCutByNbdClient?(disk: Disk, kernel?: string): boolean;
  /** Lines for diagnostics about this host's requirements for such disks. */
  describeHost(): Promise<readonly string[]> | readonly string[];
  /** Describes a disk's server for diagnostics. `access` is the disk's access mode, such as `read-write`. */
  describeServer(record: R, access: string): string;
  /**
   * The process that serves a disk, by the disk's record. Undefined before it has started. Absent if the
   * kernel itself serves the disks.
   */
  processOf?(record: R): number | undefined;
  /** Fails the requests of a disk's block device, now and later. Does not wait, so repeat it while requests wait. Needs no state. */
  failRequests?(key: string, record: R): void;
  /** Describes damage that a disk's server has met in its images. Does not touch the storage. */
  describeDamage?(key: string, record: R): string | undefined;
  /** Where the disk's reads and writes are counted. */
  metersOf(record: R): DiskMeters;

  /**
   * Finds a disk's server by the record. Without a record, for example after someone emptied /run, searches
   * all servers.
   */
  find(disk: Disk, record: R | undefined): Promise<Server | undefined>;
  /** Whether a server still serves its disk. If not, it can only be stopped. */
  serves(server: Server): boolean;
  /** Counts the clients of a disk's server. Absent if they cannot be counted. */
  countClients?(key: string): number;
  /** Describes a server without a record, such as `is active as /dev/loop3`. */
  describe(server: Server): string;
  /**
   * Takes the locks and starts a server. Writes the record without a domain first, and adds the domain last.
   * A failed start leaves neither a record nor a server.
   */
  start(activation: Activation, state: ActivationState<R>): Promise<void>;
  /** Makes sure that the users of an active disk find its server. */
  publish(disk: Disk, server: Server, record: R): Promise<void> | void;
  /**
   * Gives a block device to an active disk that was started without one; see dom0-devices.ts.
   *
   * @returns the new record.
   */
  addDevice?(disk: Disk, record: R, state: ActivationState<R>): Promise<R>;
  /** Completes the switch of a disk's server if a call died during it. The record may then belong to another driver. */
  settle?(disk: Disk, record: R, state: ActivationState<R>): Promise<void>;
  /** Operations on an active disk that is written. First completes the work of calls that died. */
  control?(disk: Disk, server: Server, record: R, state: ActivationState<R>): Promise<RunningDisk>;
  /**
   * Flushes a disk, stops its server and releases its locks.
   *
   * @throws PluginError `DeviceInUse`, `FlushFailed`.
   */
  stop(disk: Disk, server: Server, record: R | undefined, lossy: boolean): Promise<void>;
  /** Removes the other files of a disk than its record, after its server has stopped. */
  cleanUp(disk: Disk, record: R | undefined): Promise<void>;
}

/** The first record of a disk, still without a domain. */
export function newRecord({ disk: { path, sharable, disk }, mode }: Activation): ActivationRecord {
  return {
    path,
    ...(disk === undefined ? {} : { disk }),
    mode,
    sharable,
    domains: [],
    takenAt: hostUptime(),
  };
}

/** A disk that is active on this host, according to both the kernel and its record. */
export interface ActiveDisk<R extends ActivationRecord, Server> {
  readonly record: R;
  readonly server: Server;
}

/** @throws PluginError `BadUri`. */
export function diskOf(
  { scheme, addressOf }: Pick<DiskDriver<never, never>, 'scheme' | 'addressOf'>,
  uri: string,
): Disk {
  const named = addressOf?.(uri) ?? parseFileUri(uri, scheme);
  return { ...named, key: diskKey(scheme, named), uri };
}

/** The disk of a record, for callers that only release it. Its original URI is not recorded. */
export function recordedDisk(scheme: string, key: string, { path, sharable }: ActivationRecord): Disk {
  return { key, path, sharable, uri: `${scheme}://${path}` };
}

/**
 * Compares a disk's record with the kernel, and completes the work of a call that died. Drops a record
 * without a server, and stops a server without a domain.
 *
 * @returns undefined if the disk is not active.
 * @throws PluginError `DeviceInUse`, `FlushFailed`; SchemeChanged.
 */
export async function reconcile<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  state: ActivationState<R>,
  lossy = false,
): Promise<ActiveDisk<R, Server> | undefined> {
  const record = state.read();
  if (record === undefined) return undefined;
  const server = await driver.find(disk, record);
  return await reconcileFound(driver, disk, state, { record, server }, lossy);
}

async function reconcileFound<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  state: ActivationState<R>,
  { record, server }: ActiveDisk<R, Server | undefined>,
  lossy: boolean,
): Promise<ActiveDisk<R, Server> | undefined> {
  if (server !== undefined && driver.serves(server) && record.domains.length > 0) {
    if (driver.settle === undefined) return { record, server };
    await tolerate(lossy, async () => await driver.settle?.(disk, record, state));
    const settled = state.read();
    if (settled === undefined) throw new SchemeChanged(disk.path);
    return { record: settled, server };
  }
  if (server !== undefined) await driver.stop(disk, server, record, lossy);
  await forget(driver, disk, state);
  return undefined;
}

/**
 * Finds an active disk, for callers that neither activate nor release it. Works as {@link reconcile}, with one
 * exception. If the process died while the disk was in use, the record stays, so that the host reports the loss.
 */
export async function findActive<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  state: ActivationState<R>,
): Promise<ActiveDisk<R, Server> | undefined> {
  const record = state.read();
  if (record === undefined) return undefined;
  // The process can die at any time, so a second search could contradict this one.
  const server = await driver.find(disk, record);
  if (server === undefined && driver.processOf !== undefined && record.domains.length > 0) return undefined;
  return await reconcileFound(driver, disk, state, { record, server }, false);
}

/** Removes the record of a disk whose server has stopped, and the disk's other files. */
export async function forget<R extends ActivationRecord, Server>(
  driver: DiskDriver<R, Server>,
  disk: Disk,
  state: ActivationState<R>,
): Promise<void> {
  await driver.cleanUp(disk, state.read());
  state.remove();
}
