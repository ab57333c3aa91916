/**
 * The interface of providers. A provider knows where an SR is stored; all other code works on the SR's
 * folder.
 */
import type { Health, ProbeResult } from '../../../src/smapi/interface.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import type { CatalogWriter } from '../../catalog/locked.ts';
import type { NewSr } from '../../catalog/sr.ts';
import type { Catalog } from '../../store/catalog.ts';

/** A device-config. */
export type Configuration = Readonly<Record<string, string>>;

/** Bytes of an SR's filesystem. */
export interface Space {
  readonly free: bigint;
  readonly total: bigint;
}

/** The state of the storage below an SR, told without any I/O to it. */
export interface StorageHealth {
  readonly health: Health;
  /** Whether the SR's folder answers. */
  readonly usable: boolean;
  /** The last known sizes. */
  readonly space: Space;
}

/** Metrics of the storage below an SR. Unknown values are undefined. */
export interface StorageMetrics {
  /** The last known sizes. */
  readonly space?: Space | undefined;
  readonly paths?: { readonly working: number; readonly expected: number } | undefined;
  readonly locks?: LockMetrics | undefined;
}

/** Metrics of the locks of a shared SR's filesystem, as this host sees them. */
export interface LockMetrics {
  /** Whether lock requests wait, for example while a lost host is fenced. */
  readonly stopped: boolean;
  /** Requests of this host to the lock manager since the SR was mounted. */
  readonly requests?: number | undefined;
  /** Average seconds of a recent request, as the kernel smooths it. */
  readonly latency?: number | undefined;
}

/** A host that has attached a shared SR. */
export interface Sharer {
  /** The host's number in the cluster. */
  readonly nodeId: number;
  readonly name: string;
}

/** Creates, attaches and destroys SRs on one kind of storage. */
export interface Provider {
  /** Whether several hosts use one SR at once. */
  readonly clustered: boolean;
  /** Creates an empty SR. Returns the device-config that finds the SR again. */
  create(configuration: Configuration, identity: NewSr): Promise<Configuration>;
  /** Attaches the SR `uuid` to this host. The SR may already be attached. */
  attach(configuration: Configuration, uuid: string): Promise<AttachedSr>;
  /** Detaches an SR from this host. Fails if one of its disks runs here. */
  detach(sr: AttachedSr): Promise<void>;
  /** Destroys an SR with its volumes. Fails if one of its disks runs. Completes an interrupted call. */
  destroy(sr: AttachedSr): Promise<void>;
  /** The free and total space of the SR's filesystem. Throws if the filesystem is not writable. */
  space(sr: AttachedSr): Space;
  /** The state of the storage below the SR. Never waits for the storage. Absent if a provider cannot tell. */
  health?(sr: AttachedSr): Promise<StorageHealth>;
  /** Metrics of the storage below the SR. Never waits for the storage, and changes nothing. */
  metrics(sr: AttachedSr): Promise<StorageMetrics>;
  /** The other hosts that have the SR attached now. Absent if only one host can attach an SR. */
  listSharers?(sr: AttachedSr): Promise<readonly Sharer[]>;
  /**
   * Copies the SR's new name and description to the place where a probe reads them.
   *
   * @param catalog with the new identity.
   */
  renamed?(sr: AttachedSr, catalog: Catalog<CatalogWriter>): Promise<void>;
  /** Answers SR.probe: the SRs that a device-config finds, and places for new SRs. */
  probe(configuration: Configuration): Promise<readonly ProbeResult[]>;
  /** Grows an SR to the size of its storage. Absent if an SR grows by itself. */
  grow?(sr: AttachedSr): Promise<Growth>;
  /** Finds the SR of a device-config and the cluster that owns it. Absent if SRs have no cluster. */
  findOwner?(configuration: Configuration): Promise<OwnedSr>;
  /** Moves that SR to this cluster. */
  adopt?(configuration: Configuration): Promise<void>;
  /** Works on the filesystem of the SR of a device-config. Absent if the filesystem is not ours. */
  fsck?(configuration: Configuration): Promise<Fsck>;
  /** Finds an SR that an interrupted call had connected to this host but not yet recorded as attached. */
  findHalfAttached?(uuid: string): AttachedSr | undefined;
}

/** An SR, and the cluster that owns it. */
export interface OwnedSr {
  readonly uuid: string;
  readonly name: string;
  /** The cluster's name. */
  readonly cluster: string;
  /** Whether hosts of this cluster can attach it. */
  readonly isOurs: boolean;
  /** The number of hosts that have attached the SR and not detached it since. */
  readonly attached: number;
  /** The SCSI id of the original LUN, if this LUN is a copy. */
  readonly copyOf?: string;
}

/** The sizes after an SR has grown. */
export interface Growth {
  /** Bytes of the LUN. */
  readonly lun: bigint;
  /** Bytes of the filesystem before and after. They are equal if the LUN had no new space. */
  readonly before: bigint;
  readonly after: bigint;
}

/** Receives the output of a check of a filesystem, and can stop the check. */
export interface FsckOutput {
  readonly onLine: (line: string) => void;
  readonly signal: AbortSignal;
}

export type FsckResult = 'clean' | 'repaired' | 'damaged';

/** The filesystem of an SR. `check` and `repair` fail while any host has the SR attached. */
export interface Fsck {
  /** Changes nothing. */
  check(output: FsckOutput): Promise<{ readonly result: FsckResult; readonly isBlocked: boolean }>;
  /** Blocks the SR until its filesystem is whole. Returns the device-config that attaches it. */
  repair(output: FsckOutput): Promise<{ readonly result: FsckResult; readonly configuration: Configuration }>;
  /** No host can attach a blocked SR. Hosts that have it attached keep it. */
  setBlocked(isBlocked: boolean): Promise<void>;
}
