/** Follows this host's cluster: the hosts that are online, the member list, and requests of the other monitors. */

import { log } from '../../src/posix/log.ts';
import { rest } from '../../src/wait.ts';
import type { Group } from '../group/index.ts';
import { HighAvailability } from '../ha/index.ts';
import type { HaHost, HaTask } from '../ha/ports.ts';
import { Members, type MembersHost, type MembersTask } from '../members/members.ts';
import { type ClusterFacts, Contact } from './contact.ts';
import { Luns, type LunsHost } from './luns.ts';
import type { Outcome, Task } from './messages.ts';
import { Peers } from './peers.ts';
import type { RingHost } from './ring.ts';
import { Stalemate, type StalemateHost, type StalemateTask } from './stalemate.ts';

export interface Host extends MembersHost, StalemateHost, LunsHost, RingHost {
  /** Joins the group of all monitors; rejects while corosync does not run. */
  joinGroup(): Promise<Group>;
  askCluster(): Promise<ClusterFacts>;
  /** Whether dlm waits for the fence of a host. Fake hosts may lack it. */
  mustFence?(host: number): Promise<boolean>;
  /** Sends an alert about a fenced host. */
  tellFenced(host: number): void;
  /** Starts this host's worker of a validation. Fake hosts may lack it. */
  startValidation?(group: string): Promise<void>;
}

/** Milliseconds between two tries to reach corosync. */
const rejoinPause = 1_000;
/** For how long a host that may have been lost must not fence others. */
const doubtMemory = 20_000;
/** Between two checks of the member list, and after a host has joined or left. */
const membersInterval = 20_000;
const changePause = 1_000;
/** The first network of a pool's cluster is xapi's (pool/plan.ts). */
const managementLink = 0;

export class Monitor {
  readonly members: Members;
  readonly stalemate: Stalemate;
  readonly luns: Luns;
  readonly #host: Host;
  readonly #contact: Contact;
  #ha: HighAvailability | undefined;
  /** How often hosts have joined or left. */
  #changes = 0;
  /** Ends the pause before the next check of the member list. */
  #change = new AbortController();

  constructor(host: Host) {
    this.#host = host;
    this.#contact = new Contact(host);
    this.luns = new Luns(host, this.#contact);
    this.members = new Members(host, (task) => this.#contact.inTouch().peers.ask(task));
    this.stalemate = new Stalemate(host, this.#contact.quorum, async () => {
      if (this.luns.referee.decide().decidesSplit) return false;
      const { peers, facts } = this.#contact.inTouch();
      await peers.ask({ goesOn: facts.nodeId });
      return true;
    });
  }

  /** Lets this monitor take part in xapi's high availability. */
  addHa(host: HaHost): HighAvailability {
    const contact = this.#contact;
    this.#ha = new HighAvailability(host, {
      gap: this.#host.times.gap,
      quorum: contact.quorum,
      ask: (task) => contact.inTouch().peers.ask(task),
      tell: (task) => contact.inTouch().peers.tell(task),
      hasAllMessages: () => contact.hasAllMessages(),
      lastReading: (scsiId) => this.luns.lastReading(scsiId),
      isManagedWithoutSelf: async () =>
        !(await this.#hasManagement()) &&
        (await contact.inTouch().peers.findManaged()).length * 2 > contact.quorum.present.size &&
        // The answers may have waited for the end of a gap.
        !(await this.#hasManagement()),
    });
    const ha = this.#ha;
    this.luns.referee.leases = () => ha.leases;
    return ha;
  }

  /** Follows the cluster while the process lives. */
  async followCluster(signal: AbortSignal): Promise<void> {
    let said = '';
    while (!signal.aborted) {
      try {
        await using group = await this.#host.joinGroup();
        await this.#learn();
        this.#contact.ring.recallFreeze();
        this.#contact.peers = new Peers(group, {
          updateHosts: (hosts) => this.#updateHosts(hosts),
          noteProbe: (from, sentAt, mounted) => {
            if (this.#contact.ring.noteProbe(from, sentAt, mounted)) this.luns.look();
          },
          handle: (task) => this.#handle(task),
        });
        said = '';
        await this.#contact.peers.follow();
      } catch (error) {
        const { message } = error as Error;
        if (message !== said) log('info', `the monitor is not in touch with the cluster: ${message}`);
        said = message;
      }
      this.#contact.peers = undefined;
      this.#contact.ring.noteEnd();
      this.luns.referee.decide();
      await rest(rejoinPause, signal);
    }
  }

  /** Gives quorum to the present hosts whenever that is the decision, while the process lives. */
  async followQuorum(signal: AbortSignal): Promise<void> {
    const isDue = (): boolean =>
      this.#contact.facts?.quorate === false && this.luns.referee.decide().grantsQuorum;
    const pause = this.#host.times.late / 2;
    let staleAt = performance.now() + pause;
    while (!signal.aborted) {
      await rest(this.#host.times.beat / 2, signal);
      try {
        // dlm may have learned of a clean leave or a fence after the last question.
        const { quorum, facts } = this.#contact;
        const isInDoubt =
          quorum.mayBeFenced || facts?.quorate === false || (quorum.hasRival && this.luns.list.length > 0);
        const isStale = isInDoubt && performance.now() > staleAt;
        if (signal.aborted || this.#contact.peers === undefined || !(isStale || isDue())) continue;
        const began = performance.now();
        // Slow questions in a row would starve all programs of a lower priority.
        await this.#learn().finally(() => {
          staleAt = performance.now() + Math.max(pause, Math.min(performance.now() - began, 2 * pause));
        });
        if (!isDue()) continue;
        const { size } = quorum.present;
        await this.#host.expectVotes(size);
        log(
          'warning',
          `${size} of ${this.luns.referee.configured.length} hosts continue, and the others do not count`,
        );
        await this.members.recount();
      } catch (error) {
        log('info', `the quorum could not be checked or granted: ${(error as Error).message}`);
      }
    }
  }

  get isQuorate(): boolean {
    return this.#contact.peers !== undefined && this.#contact.facts?.quorate === true;
  }

  /** What the cluster waits for, in sentences. */
  get waits(): readonly string[] {
    return this.luns.referee.decide().waits;
  }

  /** Keeps corosync's configuration equal to the member list while the process lives. */
  async followMembers(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const change = this.#change.signal;
      await rest(membersInterval, AbortSignal.any([signal, change]));
      if (change.aborted) {
        this.#change = new AbortController();
        // Other hosts often join or leave at the same time.
        await rest(changePause, signal);
      }
      // A question to corosync takes three processes, so it needs a reason.
      const hasNews = change.aborted || !this.#isInStep();
      if (signal.aborted || this.#contact.peers === undefined || !hasNews) continue;
      try {
        if (change.aborted) await this.members.tell();
        await this.#learn();
        await this.members.bringInStep();
      } catch (error) {
        log('info', `the member list could not be checked: ${(error as Error).message}`);
      }
    }
  }

  /**
   * Whether the others may have continued without this host a short time ago. A host that was frozen does not know that at first.
   *
   * @throws PluginError if that is unknown.
   */
  async mayHaveBeenLost(): Promise<boolean> {
    await this.#contact.inTouch().peers.awaitMessages();
    return this.#contact.quorum.wasInDoubtSince(performance.now() - doubtMemory);
  }

  /** Asks all hosts to fence a host. */
  async fence(host: number): Promise<void> {
    const { peers, facts } = this.#contact.inTouch();
    // Only dlm knows of a split that has begun and ended while the monitor restarted. Of more than two hosts, dlm stops one side itself.
    if (facts.twoNode && this.#contact.quorum.present.has(host) && (await this.#host.mustFence?.(host)))
      this.#contact.ring.noteDeparture(host);
    await this.luns.fencing.awaitRight(host);
    await peers.ask({ fence: host });
    log('warning', `node ${host} is fenced: it cannot write to any LUN of the cluster`);
    this.#host.tellFenced(host);
  }

  /** Asks all hosts to take part in a validation. */
  async validate(group: string): Promise<void> {
    await this.#contact.inTouch().peers.ask({ validate: group });
  }

  /** Whether another host answers on the management network. */
  async #hasManagement(): Promise<boolean> {
    const { nodeId } = this.#contact.inTouch().facts;
    return (await this.#host.askHeard(managementLink)).some((host) => host !== nodeId);
  }

  /** Whether corosync had the hosts of its configuration when it was last asked. */
  #isInStep(): boolean {
    const running = (this.#contact.facts?.members ?? []).map(({ nodeId }) => nodeId);
    const configured = this.#host.configuredHosts();
    return running.length === configured.length && configured.every((id) => running.includes(id));
  }

  async #learn(): Promise<void> {
    const changes = this.#changes;
    const facts = await this.#host.askCluster();
    this.#contact.facts = facts;
    this.#contact.quorum.count(facts);
    // A host that has joined and left again meanwhile may be fencing this one.
    if (this.#changes === changes) for (const host of facts.gone) this.#contact.quorum.fenced(host);
  }

  #updateHosts(hosts: readonly number[]): void {
    this.#changes += 1;
    this.#contact.ring.noteHosts(hosts);
    this.luns.look();
    this.#ha?.noteMembership();
    this.#change.abort();
    // Hosts may have been added.
    void this.#learn().catch(() => {});
  }

  #handle(task: Task): Promise<Outcome> {
    if ('fence' in task) return this.luns.fencing.fence(task.fence);
    if ('register' in task) return this.luns.beRegistered(task.register);
    if ('reach' in task) return this.luns.reach(task.reach);
    return this.#takeNote(task);
  }

  async #takeNote(
    task:
      | MembersTask
      | StalemateTask
      | HaTask
      | { readonly validate: string }
      | { readonly management: true },
  ): Promise<Outcome> {
    try {
      const { facts } = this.#contact.inTouch();
      if ('management' in task) return { done: (await this.#hasManagement()) ? ['host'] : [], failed: {} };
      if ('goesOn' in task) await this.stalemate.handle(task, facts.nodeId);
      else if ('adopt' in task) await this.members.adopt(task.adopt, facts.nodeId);
      else if ('ha' in task) await this.#ha?.replica.receive(task);
      else if ('validate' in task) await this.#host.startValidation?.(task.validate);
      else await this.#learn();
      return { done: [], failed: {} };
    } catch (error) {
      return { done: [], failed: { host: (error as Error).message } };
    }
  }
}
