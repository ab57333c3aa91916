/** The interfaces by which HA uses its host and the monitor. */
import type { HaSettings, HaState } from './state.ts';

/** Keeps this host's copy of the state across restarts and boots. */
export interface StateStore {
  read(): HaState | undefined;
  /** @param hasLease whether this host needs its lease in that state. */
  write(state: HaState, hasLease: boolean): void;
  /** Notes the last renewal of the lease for the next monitor of this boot, by `performance.now()`. */
  noteRenewal(at: number): void;
  readRenewal(): number | undefined;
}

/** The heartbeat SR on this host. */
export interface HeartbeatSr {
  readonly scsiId: string;
  /** Whether the copy of xapi's database is attached. */
  readonly hasRedoLog: boolean;
  /** False while dlm recovers the locks of a lost host. */
  readonly hasLocks: boolean;
}

export interface HaHost {
  /** This host's uuid in xapi. */
  readonly uuid: string;
  /** The kernel's id of this boot. */
  readonly boot: string;
  readonly store: StateStore;
  /** @throws ScriptError */
  readSettings(): HaSettings;
  /** Undefined unless the SR is attached, on a LUN that the monitor guards. */
  findHeartbeatSr(): HeartbeatSr | undefined;
  /** Rejects if no watchdog can reset this host in time. */
  startWatchdog(): Promise<void>;
  /** Whether a fence stops writes to every shared SR of the pool. Rejects if that is unknown. */
  isAllStorageFenced(): Promise<boolean>;
  /** Resets the host at once. */
  reset(why: string): void;
}

/** A copy of the state for the other hosts. If it is no reply, hosts that know more reply with their copy. */
export interface HaTask {
  readonly ha: HaState | null;
  readonly isReply?: true;
}

/** The last heartbeat of this host on a LUN. */
export interface KeyReading {
  /** When it began; monotonic. */
  readonly at: number;
  /** The other hosts that were registered. */
  readonly hosts: readonly number[];
  /** For each host that has not left its slot: the milliseconds since its last heartbeat, and since it was last in the ring. */
  readonly silences: ReadonlyMap<number, number>;
}

export interface HaCluster {
  /** Milliseconds after which a host resets itself that has lost a LUN and the other hosts. */
  readonly gap: number;
  readonly quorum: {
    readonly present: ReadonlySet<number>;
    readonly mayBeFenced: boolean;
    readonly isBacked: boolean;
    hasFenced(host: number): boolean;
    wasInDoubtSince(time: number): boolean;
  };
  /** Returns after all hosts that are online have handled a task. */
  ask(task: HaTask): Promise<void>;
  /** Sends a task without waiting for answers. */
  tell(task: HaTask): Promise<void>;
  /** Whether this host has received all messages of its peers. False if corosync hangs or has stopped. */
  hasAllMessages(): Promise<boolean>;
  lastReading(scsiId: string): KeyReading | undefined;
  /** Whether most of the online hosts have the management network, and this one does not. Rejects if that is unknown. */
  isManagedWithoutSelf(): Promise<boolean>;
}
