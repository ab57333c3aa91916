/** The scripts of a cluster stack, which xapi calls. Each can be repeated, because its client asks again after a restart of the monitor. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { logOf } from '../../src/systemd/logs.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { Election } from './election.ts';
import { formLiveset } from './liveset.ts';
import type { HaCluster, HaHost } from './ports.ts';
import type { Replica } from './replica.ts';
import { exitCodes, ScriptError } from './script-error.ts';
import { type HaState, initialState } from './state.ts';

/** The exit code of a script, and its output or its error. */
export interface ScriptResult {
  readonly code: number;
  readonly text: string;
}

/** Milliseconds for a change that all hosts must know, and for a join in addition to T. */
const changeTimeout = 30_000;
const joinTimeout = 60_000;
/** For a new monitor to reach the other hosts. */
const contactTimeout = 10_000;
const pause = 200;

export class Scripts {
  readonly #host: HaHost;
  readonly #cluster: HaCluster;
  readonly #replica: Replica;
  readonly #election: Election;
  readonly #startedAt = performance.now();
  /** When xapi last called a script; monotonic. */
  calledAt = performance.now();

  constructor(host: HaHost, cluster: HaCluster, replica: Replica, election: Election) {
    this.#host = host;
    this.#cluster = cluster;
    this.#replica = replica;
    this.#election = election;
  }

  /** @param line the name of a script with its arguments. */
  async run(line: string): Promise<ScriptResult> {
    this.calledAt = performance.now();
    try {
      return { code: 0, text: await this.#run(line) };
    } catch (error) {
      const code = error instanceof ScriptError ? error.code : exitCodes.systemError;
      // xapi shows only the code.
      if (code !== exitCodes.notStarted) log('warning', `${line}: ${messageOf(error)}`);
      return { code, text: messageOf(error) };
    }
  }

  async #run(line: string): Promise<string> {
    if (line === 'ha_query_liveset') return await this.#query();
    if (line === 'ha_propose_master') {
      this.#requireStarted();
      return (await this.#election.propose()) ? 'TRUE' : 'FALSE';
    }
    if (line === 'ha_set_pool_state init') await this.#enable();
    else if (line === 'ha_set_pool_state invalid') await this.#disable();
    else if (line === 'ha_start_daemon') await this.#join();
    else if (line === 'ha_disarm_fencing') await this.#disarm();
    else if (line === 'ha_stop_daemon') await this.#stop();
    else if (line === 'ha_set_excluded') this.#replica.change({ isExcluded: true });
    else
      throw new ScriptError('invalidParameter', 'The cluster stack gfs2-sr has no such script or argument.');
    return '';
  }

  async #enable(): Promise<void> {
    const end = performance.now() + changeTimeout;
    const settings = this.#host.readSettings();
    const sr = this.#host.findHeartbeatSr();
    if (sr === undefined)
      throw new ScriptError(
        'noHeartbeatSr',
        'The heartbeat SR is not on a LUN that fences hosts. Choose a gfs2 SR with the provider iscsi or hba.',
      );
    await this.#replica.exchangeBefore(end);
    const missing = settings.hosts.find(({ nodeId }) => !this.#cluster.quorum.present.has(nodeId));
    if (missing !== undefined)
      throw new ScriptError(
        'joinTimeout',
        `The host ${missing.uuid} is not in the cluster; see gfs2-sr pool status.`,
      );
    const { state } = this.#replica;
    if (state?.generation !== settings.generation)
      this.#replica.publish(initialState(settings, sr.scsiId, state));
    await this.#replica.exchangeBefore(end);
  }

  async #disable(): Promise<void> {
    const end = performance.now() + changeTimeout;
    // A host that is cut off must not disable HA for the others, because they may choose a new coordinator.
    await this.#replica.exchangeBefore(end);
    const { state } = this.#replica;
    if (state !== undefined) this.#replica.publish({ ...state, isOn: false });
    await this.#replica.exchangeBefore(end);
  }

  async #join(): Promise<void> {
    const replica = this.#replica;
    // Only xapi has restarted.
    if (replica.own?.isStarted === true && replica.own.phase === 'armed') return;
    const { generation, timeout } = this.#host.readSettings();
    const end = performance.now() + timeout + joinTimeout;
    const exchange = async (): Promise<void> => {
      await replica.exchangeBefore(end).catch(({ message }: Error) => {
        throw new ScriptError('joinTimeout', message);
      });
      this.#requireGeneration(generation);
    };
    await exchange();
    if (this.#host.findHeartbeatSr()?.hasRedoLog !== true)
      throw new ScriptError(
        'noHeartbeatSr',
        `The heartbeat SR or its redo log is not attached; see ${logOf('attach-static-vdis')}.`,
      );
    await this.#host.startWatchdog().catch(({ message }: Error) => {
      throw new ScriptError(
        'noWatchdog',
        `This host has no usable watchdog (${message}); see gfs2-sr preflight.`,
      );
    });
    replica.change({ phase: 'armed', isExcluded: false });
    await exchange();
    await this.#awaitOthers(generation, end);
    replica.change({ isStarted: true });
  }

  /** When HA is enabled, all hosts join or none. */
  async #awaitOthers(generation: string, end: number): Promise<void> {
    for (; ; await sleep(pause)) {
      this.#requireGeneration(generation);
      const late = this.#replica.others.find(({ phase }) => phase === 'waiting');
      if (late === undefined) return;
      if (performance.now() >= end)
        throw new ScriptError(
          'joinTimeout',
          `The host ${late.uuid} has not joined; see ${logOf('gfs2-sr-pool')} there.`,
        );
    }
  }

  #requireGeneration(generation: string): void {
    const { state, own } = this.#replica;
    if (state?.isOn === false) throw new ScriptError('disabled', 'High availability was disabled.');
    if (state?.generation === generation && own !== undefined) return;
    throw new ScriptError(
      'otherGeneration',
      "The cluster does not know this host's settings for high availability; run: xe host-emergency-ha-disable --force",
    );
  }

  async #query(): Promise<string> {
    this.#requireStarted();
    // Otherwise xapi would refuse a shutdown just after a restart of the monitor.
    while (!this.#replica.mayDecide && performance.now() < this.#startedAt + contactTimeout)
      await sleep(pause);
    const { mayDecide } = this.#replica;
    const { present } = this.#cluster.quorum;
    return formLiveset(
      this.#requireStarted(),
      this.#host.uuid,
      ({ nodeId }) => mayDecide && present.has(nodeId),
    );
  }

  /** Succeeds also without the other hosts, because xapi resets a host whose shutdown fails here. The monitor tells them later. */
  async #disarm(): Promise<void> {
    if (this.#replica.own?.phase !== 'armed') return;
    this.#replica.change({ phase: 'disarming' });
    await this.#replica
      .exchangeBefore(performance.now() + contactTimeout)
      .catch(({ message }: Error) =>
        log('warning', `this host keeps its lease until the other hosts answer: ${message}`),
      );
  }

  async #stop(): Promise<void> {
    await this.#disarm();
    this.#replica.change({ isStarted: false });
  }

  #requireStarted(): HaState {
    const { state, own } = this.#replica;
    if (state?.isOn === true && own?.isStarted === true) return state;
    throw new ScriptError('notStarted', 'High availability does not run on this host.');
  }
}
