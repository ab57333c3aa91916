import { PluginError } from '../../src/smapi/errors.ts';
import type { RunningCluster } from '../members/members.ts';
import { CancellablePath } from '../reservations/cancellable-path.ts';
import type { Contender, Key, LunPath, Place } from '../reservations/index.ts';
import { hostOf, keyOf } from '../reservations/keys.ts';
import { QuorumView, type Votes } from '../witness/quorum-view.ts';
import type { Peers } from './peers.ts';
import { Ring, type RingHost } from './ring.ts';

/** The state of the cluster, as corosync and dlm report it to the monitor. */
export interface ClusterFacts extends Votes, RunningCluster {
  readonly name: string;
  readonly members: RunningCluster['members'];
  /** Hosts that are offline and cannot fence other hosts, because they have left or were fenced. */
  readonly gone: readonly number[];
}

/** A monitor's connection to its cluster: the state of the cluster, and the monitors of the other hosts. */
export class Contact {
  readonly quorum = new QuorumView();
  readonly ring: Ring;
  /** The last known state; undefined until corosync has answered for the first time. */
  facts: ClusterFacts | undefined;
  /** Undefined while corosync does not run. */
  peers: Peers | undefined;

  constructor(host: RingHost) {
    this.ring = new Ring(host, this.quorum);
  }

  /** Asks whether corosync's ring runs, and tells the other hosts the SCSI ids of this one's SRs. */
  probe(mounted: readonly string[]): void {
    const { peers } = this;
    if (peers !== undefined) this.ring.probe((sentAt) => peers.probe(sentAt, mounted));
  }

  /** @throws PluginError `ClusterNotRunning`. */
  inTouch(): { readonly peers: Peers; readonly facts: ClusterFacts } {
    if (this.peers !== undefined && this.facts !== undefined) {
      return { peers: this.peers, facts: this.facts };
    }
    throw new PluginError(
      'ClusterNotRunning',
      'Corosync does not run on this host; run: gfs2-sr cluster start',
    );
  }

  /** Whether this host has received all messages of its peers. False if corosync hangs or has stopped. */
  async hasAllMessages(): Promise<boolean> {
    try {
      await this.inTouch().peers.awaitMessages();
      return true;
    } catch {
      return false;
    }
  }

  /** @throws PluginError `ClusterNotQuorate` if other hosts may be fencing this one. */
  refuseCutOff(): void {
    if (!this.quorum.mayBeFenced) return;
    throw new PluginError(
      'ClusterNotQuorate',
      'This host is cut off from the other hosts, and they may be fencing it. See gfs2-sr cluster status.',
    );
  }

  /**
   * Paths for the fence of a host. They refuse commands after that host has joined again, because a silent path can delay a fence for
   * minutes. By then the host may have restarted and registered again.
   *
   * @param joins the count of joins when the host was found lost.
   */
  untilRejoined(paths: readonly LunPath[], host: number, joins: number): readonly LunPath[] {
    const requireLost = (): void => {
      if (this.quorum.hasJoinedSince(host, joins))
        throw new PluginError('LunNotGuarded', `Node ${host} has joined the cluster meanwhile. Try again.`);
    };
    return paths.map((path) => new CancellablePath(path, requireLost));
  }

  /** The keys that belong to hosts of other clusters. */
  strangers(keys: readonly Key[]): readonly Key[] {
    const name = this.facts?.name;
    return name === undefined ? [] : keys.filter((key) => hostOf(name, key) === undefined);
  }

  /** The key of a host, and the place of its fence note. */
  contender(host: number): Contender {
    return { key: keyOf(this.facts?.name ?? '', host), place: this.placeOf(host) };
  }

  get self(): Contender {
    return this.contender(this.inTouch().facts.nodeId);
  }

  /** The place of a host's fence note. Undefined in a cluster of more than two hosts. */
  placeOf(host: number | undefined): Place | undefined {
    const { twoNode = false, members = [] } = this.facts ?? {};
    const [one, other, ...more] = members.map(({ nodeId }) => nodeId).sort((a, b) => a - b);
    if (!twoNode || other === undefined || more.length > 0) return undefined;
    return host === one ? 0 : host === other ? 1 : undefined;
  }
}
