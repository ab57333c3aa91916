/** The interface of transports. A transport connects this host to the LUN of an SR. */

import type { ConnectionOptions, Portal, Session } from 'node-iscsi-initiator';
import type { DiskPath, PathsHealth } from '../../../scsi/disks/paths.ts';
import type { TargetPortal } from '../../../scsi/sessions/index.ts';
import type { ProbeResult } from '../../../src/smapi/interface.ts';
import type { LabelWrite } from '../../layout/label.ts';
import type { Content } from '../../probe/content.ts';
import type { Configuration } from './index.ts';

/** An iSCSI target, without secrets. */
export interface UsedTarget {
  readonly iqn: string;
  readonly portals: readonly TargetPortal[];
}

/** How this host reaches a LUN. Later calls read this from the record of the LUN's use. */
export interface LunReach {
  /** Absent for `iscsi`. */
  readonly provider?: 'hba';
  /** The targets that this host logs in to for the LUN. */
  readonly targets: readonly UsedTarget[];
  /** The number of paths, if this host does not log in for them. */
  readonly paths?: number;
}

/** The record of a LUN that this host uses. */
export interface LunUse extends LunReach {
  /** The SR's uuid. */
  readonly uuid: string;
  /** `create` also stands for an SR that is being adopted or repaired. */
  readonly purpose: 'create' | 'attach';
  readonly scsiId: string;
  /** The lock table of the filesystem. */
  readonly lockTable: string;
  /** The last known sizes in bytes, as decimal strings. */
  readonly space?: { readonly free: string; readonly total: string };
  /** Set once SR.destroy has wiped the LUN. */
  readonly wiped?: true;
  /** The time since which SR.stat has seen no working path, in milliseconds since the epoch. */
  readonly unreachableSince?: number;
}

/** A LUN as inspected before this host uses it. */
export interface SeenLun {
  readonly scsiId: string;
  /** Bytes. */
  readonly size: bigint;
  readonly content: Content;
  /** Why no SR can be created on this LUN, even with force. Without a full stop. */
  readonly obstacle?: string;
  /** Failures that did not stop the inspection, a sentence each. */
  readonly warnings: readonly string[];
  /** The path that was read, such as `over iqn.2026-01.com.example:pool`. */
  readonly where: string;
  /** The device-config that finds the LUN on every host. */
  readonly configuration: Configuration;
  readonly reach: LunReach;
  /** Reads a range of whole blocks, given in bytes, from the LUN and not from this host's cache. */
  read(offset: number, length: number): Promise<Uint8Array>;
  /** Writes ranges in their order. Returns when all are on the medium. */
  write(writes: readonly LabelWrite[]): Promise<void>;
  /** Runs an action in a new session of our own initiator. Absent without iSCSI. */
  readonly withSession?: <T>(options: SessionOptions, use: SessionUse<T>) => Promise<T>;
  /**
   * Prepares a connection of this host's kernel to the LUN, but does not open it.
   *
   * @param isFirst whether this host uses the LUN for nothing else.
   */
  prepare(isFirst: boolean): LunConnection;
  /** Opens the paths that the LUN has got since the SR was mounted. */
  completePaths(): Promise<void>;
}

/** Without a portal, the first one that works is used. */
export type SessionOptions = Partial<Pick<ConnectionOptions, 'portal' | 'isid' | 'signal'>>;
export type SessionUse<T> = (session: Session, lun: number, portal: Portal) => Promise<T>;

/** A connection of this host's kernel to a LUN. */
export interface LunConnection {
  /** Returns when the kernel has the LUN. */
  open(onReached: () => void): Promise<OpenLun>;
  /** Reverts only what `open` did, also after `open` failed. */
  undo(): Promise<void>;
}

/** A LUN that this host's kernel has connected. */
export interface OpenLun {
  readonly paths: readonly DiskPath[];
  /** The device to mount: the multipath map, or the only path. */
  readonly device: string;
  /** Failures that did not stop the connection, a sentence each. */
  readonly warnings: readonly string[];
}

/** The size of a LUN over one path, in bytes. */
export interface SeenSize {
  /** The path, as shown to users. */
  readonly name: string;
  /** The size that the LUN itself reports; undefined if it did not answer. */
  readonly reported: bigint | undefined;
  /** The size that the kernel shows. */
  readonly seen: bigint;
}

/** The sizes of a LUN after a rescan. */
export interface SeenSizes {
  readonly paths: readonly SeenSize[];
  /** Absent if there is no multipath map. */
  readonly map?: { readonly device: string; readonly seen: bigint };
}

/** Connects this host to the LUNs of one provider. */
export interface Transport {
  /**
   * The SCSI id of the one LUN that a device-config names.
   *
   * @throws PluginError `InvalidConfiguration`.
   */
  scsiIdOf(configuration: Configuration): string | Promise<string>;
  /** Answers SR.probe. */
  probe(configuration: Configuration): Promise<readonly ProbeResult[]>;
  /** Inspects the LUN that a device-config names. Changes nothing. */
  inspect(configuration: Configuration): Promise<SeenLun>;
  /** Derives from a device-config how this host reaches a LUN, for an SR without a record. */
  guessReach(configuration: Configuration): LunReach;
  /** A name that no other host has. The array or the pool knows this host by it. */
  hostName(): string;
  /** The device of a connected LUN; undefined if the kernel has none. */
  findDevice(scsiId: string): Promise<string | undefined>;
  /** Disconnects a LUN that is not mounted. */
  release(use: LunUse): Promise<void>;
  /**
   * Tells which paths to a LUN work. Reads only the kernel's knowledge, because a request to the LUN could
   * hang.
   *
   * @param mounted the mounted device. Without multipath, all I/O goes through it.
   */
  pathsHealth(use: LunUse, mounted: string | undefined): Promise<PathsHealth>;
  /** Makes the kernel read the LUN's size again through every path. */
  rescan(use: LunUse): Promise<SeenSizes>;
}
