/** The input and the output of decide.ts. All times are milliseconds of one monotonic clock. */
import type { QuorumView } from './quorum-view.ts';
import type { News, Slot } from './slot.ts';
import type { Times } from './times.ts';
import type { View } from './view.ts';

export interface Facts {
  readonly now: number;
  readonly times: Times;
  readonly self: number;
  /** Whether dlm.conf has another fencing device. A part of the cluster could then switch a healthy part off. */
  readonly hasPowerFencing: boolean;
  /** Whether high availability is on. */
  readonly hasHa: boolean;
  readonly ring: RingFacts;
  readonly luns: readonly LunFacts[];
  /** The hosts whose fence dlm waits for. */
  readonly requested: ReadonlySet<number>;
  /** The leases of high availability, in milliseconds, of the hosts that have one. */
  readonly leases: ReadonlyMap<number, number>;
  nameOf(host: number): string;
}

/** The first witness: corosync. */
export interface RingFacts {
  readonly configured: readonly number[];
  readonly expectedVotes: number;
  readonly isQuorate: boolean;
  readonly quorum: Pick<QuorumView, 'present' | 'mayBeFenced' | 'hasFenced' | 'wasInDoubtSince'>;
  /** When the monitor has started. */
  readonly startedAt: number;
  /** When the last probe was sent that corosync has returned. */
  readonly answeredAt: number;
  /** The same without the first answers after a silence. A corosync that was frozen gives those without the other hosts. */
  readonly steadyAt: number;
  /** When the first probe was sent that corosync has not returned. */
  readonly silentSince: number | undefined;
  /** The hosts that this one reaches by the network during that silence. */
  readonly heard: readonly number[];
  /** When it has last begun to hear another host. */
  readonly heardSince: number;
  /** When this host has last continued after a freeze. */
  readonly thawedAt: number;
  /** When its hosts have last changed. */
  readonly changedAt: number;
  /** For each host that has left the ring: when its silence began, at the latest. */
  readonly departures: ReadonlyMap<number, number>;
  /** When each host has last joined the ring. */
  readonly arrivals: ReadonlyMap<number, number>;
  /** The SCSI ids of each host's SRs. A host is missing until its first probe after its join. */
  readonly mounted: ReadonlyMap<number, readonly string[]>;
  /** Whether all present hosts have a monitor that writes heartbeats. */
  readonly isUpgraded: boolean;
}

/** The second witness: one LUN. */
export interface LunFacts {
  readonly scsiId: string;
  /** Undefined until the LUN has answered. */
  readonly view: View | undefined;
  /** This host's latest slot. Undefined if it has none. */
  readonly own: Slot | undefined;
  /** Its latest slot that was durable before the last reading began. */
  readonly durable: Slot | undefined;
  /** Whether the SR is not mounted yet. */
  readonly isJoining: boolean;
  /** Whether the SR was mounted before this monitor started. */
  readonly isInherited: boolean;
  /** Whether the array keeps registrations through a power loss (APTPL). */
  readonly isPersistent: boolean;
  /** Whether a path has led to another LUN. */
  readonly isReplaced: boolean;
  /** The last outage, in which this host could not read or write. It has no end while it lasts. */
  readonly outage: { readonly began: number; readonly ended?: number } | undefined;
  /** When this host has last written a heartbeat, or was in a majority that nothing had separated since. */
  readonly safeAt: number;
  /** When it has last proven that its registration is valid. */
  readonly provenAt: number;
  /** When it has missed its key, or has registered, since then. */
  readonly unprovenSince: number | undefined;
  readonly wasMissing: boolean;
  /** Whether a fence note of an older version, or of another cluster, names this host. */
  readonly isNoted: boolean;
}

export interface Decision {
  /** Why this host must be reset. A host without a mounted SR has nothing to lose, so its attach fails instead. */
  readonly reset: string | undefined;
  readonly luns: ReadonlyMap<string, LunDecision>;
  /** Lost hosts whose registrations are removed from all LUNs of this host. */
  readonly fenced: readonly number[];
  /** For how long corosync waits for a silent host. Undefined for its own short time. */
  readonly consensus: number | undefined;
  /** Whether corosync must stop waiting, because the silent hosts are dead. */
  readonly stopsWaiting: boolean;
  /** Whether dlm_controld must stand still, because it could stop the hosts that continue. */
  readonly holdsDlm: boolean;
  /** Whether the present hosts get a quorum that corosync denies them. */
  readonly grantsQuorum: boolean;
  /** Whether the LUNs decide which of the separated hosts keep their locks. */
  readonly decidesSplit: boolean;
  /** What the cluster waits for, in sentences. */
  readonly waits: readonly string[];
}

export interface LunDecision {
  /** Why this host must never write to the LUN again. */
  readonly end: string | undefined;
  /** `keep`: the registration is valid, and new paths get one. `register`: the array has forgotten this host. */
  readonly registration: 'keep' | 'register' | 'wait';
  /** Why writes must be suspended. */
  readonly suspend: string | undefined;
  readonly mayResume: boolean;
  readonly news: News;
  /** The hosts whose registrations must be removed. */
  readonly preempt: readonly number[];
  /** Whether a reservation would refuse no writes of a host that continues. */
  readonly mayReserve: boolean;
  /** Whether a fenced host may still run. The reservation that refuses its writes can end with this host's registration. */
  readonly holdsFence: boolean;
  /** The other hosts with a slot that may write, whether they are lost or not. */
  readonly writers: readonly number[];
  /** Lost hosts whose journals must not be replayed yet, each with the reason. */
  readonly unfinished: ReadonlyMap<number, string>;
}
