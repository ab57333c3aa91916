/** A host that takes part in a validation. */
import type { Key, LunPath } from '../../cluster/reservations/index.ts';
import type { Configuration } from '../../volume/providers/driver/index.ts';

/** A LUN, as one host sees it before it connects. */
export interface Sight {
  readonly scsiId: string;
  /** Bytes, in decimal. */
  readonly size: string;
  /** An SR is only read, and other data is left alone. */
  readonly kind: 'blank' | 'sr' | 'other';
  /** Follows the word "carries". */
  readonly carries: string;
  /** Why no SR can be made on it. */
  readonly obstacle?: string | undefined;
  /** The name by which the array knows the host. */
  readonly initiator: string;
  /** The addresses of the array. Empty without iSCSI. */
  readonly portals: readonly string[];
  readonly warnings: readonly string[];
}

export interface Connection {
  /** The names of the kernel's paths. */
  readonly paths: readonly string[];
  readonly hasMultipath: boolean;
  readonly warnings: readonly string[];
}

/** The results of ping. */
export interface Route {
  readonly interface: string;
  readonly mtu: number;
  /** Percent of the small packets. */
  readonly loss: number;
  /** Milliseconds of a round trip. */
  readonly delay: number;
  /** Whether packets of the size of the MTU get an answer. */
  readonly carriesMtu: boolean;
}

export interface Tester {
  readonly name: string;
  readonly key: Key;
  /** Its addresses in the cluster, by link. */
  readonly addresses: readonly string[];
  inspect(configuration: Configuration): Promise<Sight>;
  /** Connects an empty LUN. For an SR, lists the paths that the host has already. */
  connect(): Promise<Connection>;
  path(name: string): LunPath;
  /** Times some reads, in milliseconds. */
  timeReads(path: LunPath): Promise<readonly number[]>;
  /** Whether a registration on an empty LUN outlives a lost connection. Undefined without iSCSI. */
  reconnect(): Promise<boolean | undefined>;
  ping(address: string): Promise<Route>;
  /** Removes the host's registrations from an empty LUN, and disconnects it. */
  finish(): Promise<void>;
}

/** A path of a connected host. */
export interface TestedPath {
  readonly host: Tester;
  readonly path: LunPath;
  /** Such as `host1 by /dev/sdb`. */
  readonly name: string;
  /** A path to a passive controller takes registrations, but no reads or writes. */
  readonly isStandby: boolean;
}
