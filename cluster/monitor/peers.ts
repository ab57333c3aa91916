/** Sends requests to the monitors of all hosts, and receives theirs. */
import { randomUUID } from 'node:crypto';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Group } from '../group/index.ts';
import { formMessage, type Message, type Outcome, parseMessage, type Task } from './messages.ts';

/** Milliseconds until all hosts must have answered. */
const timeout = 30_000;

/** A request of this host that is under way. */
interface Round {
  readonly task: Task;
  /** The hosts that have not answered yet. Undefined until this host has received its own request. */
  waitsFor: Set<number> | undefined;
  /** LUNs on which a host has done the task, and LUNs on which a host has failed, with the reason. */
  readonly done: Set<string>;
  readonly failed: Map<string, string>;
  /** The hosts that have done the task on a LUN. */
  readonly doneBy: Set<number>;
  readonly end: PromiseWithResolvers<void>;
}

export interface PeerHandlers {
  /** Receives the hosts that are online now. */
  updateHosts(hosts: readonly number[]): void;
  /** Receives a probe. `sentAt` is undefined for the probe of another host. */
  noteProbe(from: number, sentAt: number | undefined, mounted: readonly string[]): void;
  /** Does this host's part of a task. */
  handle(task: Task): Promise<Outcome>;
}

/** Exchanges messages with the monitors of the other hosts while corosync runs. */
export class Peers {
  readonly #group: Group;
  readonly #handlers: PeerHandlers;
  /** Calls that wait for an answer. `lost` means that a host is gone, which may have been the one to answer. */
  readonly #calls = new Map<string, (answer: 'heard' | 'lost') => void>();
  readonly #rounds = new Map<string, Round>();
  #members: ReadonlySet<number> = new Set();
  #present: ReadonlySet<number> = new Set();

  constructor(group: Group, handlers: PeerHandlers) {
    this.#group = group;
    this.#handlers = handlers;
  }

  /** Handles events until corosync stops. */
  async follow(): Promise<void> {
    try {
      for await (const event of this.#group.events) {
        if (event.kind === 'message') {
          const message = parseMessage(event.text);
          if (message !== undefined) this.#receive(message, event.from.nodeId);
        } else if (event.kind === 'hosts') this.#updateHosts(event.hosts);
        else {
          this.#members = new Set(event.members.map(({ nodeId }) => nodeId));
          const lost = new Set(event.gone.filter(({ how }) => how === 'lost').map(({ nodeId }) => nodeId));
          // A host that was frozen learns only here that it was lost. The next list of hosts is complete again.
          if (lost.size > 0) this.#updateHosts([...this.#present].filter((id) => !lost.has(id)));
          if (event.gone.length > 0) for (const resolve of this.#calls.values()) resolve('lost');
          for (const { nodeId } of event.gone) if (!lost.has(nodeId)) this.#failRounds(nodeId);
        }
      }
    } finally {
      const over = new PluginError('ClusterNotRunning', 'Corosync has ended on this host.');
      for (const { end } of this.#rounds.values()) end.reject(over);
    }
  }

  /**
   * Returns after this host has received all messages that the others had sent before this call.
   *
   * That needs an answer of another host. After a freeze, corosync first returns only this host's own messages, as if the others
   * were still online.
   *
   * @throws PluginError `DaemonSilent`.
   */
  async awaitMessages(): Promise<void> {
    await within(this.#call(performance.now() + timeout), 'The other hosts of the cluster');
  }

  /** @param end of the caller's timeout. */
  async #call(end: number): Promise<void> {
    while (performance.now() < end) {
      const id = randomUUID();
      const answer = new Promise<'heard' | 'lost'>((resolve) => this.#calls.set(id, resolve));
      await this.#say({ say: 'call', id });
      const came = await answer;
      this.#calls.delete(id);
      if (came === 'heard') return;
    }
  }

  /**
   * Asks every host to do its part of a task. A lost host is fenced if some host has removed it from each LUN. All hosts are
   * registered if no host has failed. A LUN is reached if one host reaches it.
   *
   * @throws PluginError `NotFenced`, `NotRegistered` or `LunSilent` with the LUN, or the host that has no monitor; `MembersNotChanged`.
   */
  async ask(task: Task): Promise<void> {
    await this.#runRound(task);
  }

  /**
   * Asks every host to be registered on a LUN. Returns the hosts that use the LUN.
   *
   * @throws PluginError as {@link ask}.
   */
  async registerUsers(scsiId: string): Promise<readonly number[]> {
    return [...(await this.#runRound({ register: scsiId })).doneBy];
  }

  /**
   * Returns the hosts that reach another host by the management network.
   *
   * @throws PluginError `HostFailed`.
   */
  async findManaged(): Promise<readonly number[]> {
    return [...(await this.#runRound({ management: true })).doneBy];
  }

  async #runRound(task: Task): Promise<Round> {
    const id = randomUUID();
    const end = Promise.withResolvers<void>();
    end.promise.catch(() => {});
    const round: Round = {
      task,
      waitsFor: undefined,
      done: new Set(),
      failed: new Map(),
      doneBy: new Set(),
      end,
    };
    this.#rounds.set(id, round);
    try {
      await this.#say({ say: 'do', id, task });
      await within(end.promise, 'The other hosts of the cluster');
      return round;
    } finally {
      this.#rounds.delete(id);
    }
  }

  async probe(sentAt: number, mounted: readonly string[]): Promise<void> {
    await this.#say({ say: 'probe', id: String(sentAt), mounted });
  }

  /** Sends a task to every host, and ignores the answers. */
  async tell(task: Task): Promise<void> {
    await this.#say({ say: 'do', id: randomUUID(), task });
  }

  #updateHosts(hosts: readonly number[]): void {
    this.#present = new Set(hosts);
    this.#handlers.updateHosts(hosts);
    for (const round of this.#rounds.values()) {
      const lost = [...(round.waitsFor ?? [])].find((id) => !this.#present.has(id));
      // That host will return, and may not have saved the new member list.
      if (lost !== undefined && 'adopt' in round.task) {
        round.end.reject(failure(round.task, `node ${lost} was lost meanwhile`));
      } else this.#release(round, (id) => this.#present.has(id));
    }
  }

  async #say(message: Message): Promise<void> {
    await this.#group.send(formMessage(message));
  }

  #receive(message: Message, from: number): void {
    const isOwn = from === this.#group.self.nodeId;
    if (message.say === 'probe') {
      this.#handlers.noteProbe(from, isOwn ? Number(message.id) : undefined, message.mounted);
      return;
    }
    if (message.say === 'call') {
      if (!isOwn) void this.#say({ say: 'here', id: message.id }).catch(() => {});
      else if (this.#members.size === 1) this.#calls.get(message.id)?.('heard');
      return;
    }
    if (message.say === 'here') {
      if (!isOwn) this.#calls.get(message.id)?.('heard');
      return;
    }
    const round = this.#rounds.get(message.id);
    if (message.say === 'do') {
      if (round !== undefined) this.#begin(round);
      void this.#handle(message);
    } else if (round !== undefined) {
      for (const scsiId of message.done) round.done.add(scsiId);
      if (message.done.length > 0) round.doneBy.add(from);
      for (const [scsiId, why] of Object.entries(message.failed))
        round.failed.set(scsiId, `on node ${from}: ${why}`);
      this.#release(round, (id) => id !== from);
    }
  }

  async #handle({ id, task }: { readonly id: string; readonly task: Task | undefined }): Promise<void> {
    const outcome = task === undefined ? unknownTask : await this.#handlers.handle(task);
    // If corosync has stopped, the request has failed on all hosts.
    await this.#say({ say: 'done', id, ...outcome }).catch(() => {});
  }

  /** All hosts that were online when the request arrived have to answer. A host that joins later removes a lost host's registrations first. */
  #begin(round: Round): void {
    const others = [...this.#present].filter((id) => !('fence' in round.task && id === round.task.fence));
    const silent = others.find((id) => !this.#members.has(id));
    if (!this.#present.has(this.#group.self.nodeId)) {
      round.end.reject(failure(round.task, 'this host does not know the cluster yet'));
    } else if (silent === undefined) {
      round.waitsFor = new Set(others);
      this.#release(round, () => true);
    } else {
      const why = `gfs2-sr-pool.service does not run on node ${silent}, so the LUNs that it uses are unknown. Start it there`;
      round.end.reject(failure(round.task, why));
    }
  }

  /** Stops waiting for hosts that do not have to answer any more. */
  #release(round: Round, stays: (id: number) => boolean): void {
    if (round.waitsFor === undefined) return;
    for (const id of round.waitsFor) if (!stays(id)) round.waitsFor.delete(id);
    if (round.waitsFor.size > 0) return;
    const { task, done, failed, end } = round;
    const isOneEnough = 'fence' in task || 'reach' in task;
    const [left] = [...failed].filter(([scsiId]) => !(isOneEnough && done.has(scsiId)));
    if (left === undefined) end.resolve();
    else end.reject(failure(task, left[0] === 'host' ? left[1] : `LUN ${left[0]}, ${left[1]}`));
  }

  #failRounds(ended: number): void {
    for (const { task, waitsFor, end } of this.#rounds.values()) {
      if (waitsFor?.has(ended) === true)
        end.reject(failure(task, `the monitor of node ${ended} ended meanwhile`));
    }
  }
}

/** The answer to a task that this version does not know. Without an answer, the sender would wait for its timeout. */
const unknownTask: Outcome = {
  done: [],
  failed: { host: 'its version of gfs2-iscsi-sr does not support this request; upgrade it' },
};

function failure(task: Task, why: string): PluginError {
  if ('fence' in task) return new PluginError('NotFenced', `Node ${task.fence} may still write (${why}).`);
  if ('register' in task) {
    return new PluginError(
      'NotRegistered',
      `Not all hosts are registered on the LUN ${task.register} (${why}).`,
    );
  }
  if ('reach' in task) return new PluginError('LunSilent', `No host reaches the LUN ${task.reach} (${why}).`);
  if ('validate' in task || 'management' in task)
    return new PluginError('HostFailed', `Not all hosts take part (${why}).`);
  if ('ha' in task)
    return new PluginError('HaNotShared', `Not all hosts have the state of high availability (${why}).`);
  if ('goesOn' in task)
    return new PluginError(
      'NotDecided',
      `Not all hosts know which locks are valid after they had lost each other (${why}).`,
    );
  return new PluginError('MembersNotChanged', `Not all hosts have the new member list (${why}).`);
}

/** @throws PluginError `DaemonSilent` */
async function within<T>(promise: Promise<T>, what: string): Promise<T> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(
    () =>
      late.reject(
        new PluginError(
          'DaemonSilent',
          `${what} took longer than ${timeout / 1000} s. See gfs2-sr cluster status.`,
        ),
      ),
    timeout,
  );
  try {
    return await Promise.race([promise, late.promise]);
  } finally {
    clearTimeout(timer);
  }
}
