/** Connects a monitor to its simulated host. */
import type { Host } from '../../../cluster/monitor/monitor.ts';
import { timesOf } from '../../../cluster/witness/times.ts';
import type { Process } from './clock.ts';
import { type Node, token } from './corosync.ts';
import type { Guest } from './guest.ts';
import type { SimulatedHost } from './host.ts';
import { clusterName, type Pool } from './pool.ts';

/** Milliseconds. */
export const storageTimeout = 120_000;
/** The longest run of one of corosync's tools. */
const toolTime = 300;

export function kernelOf(pool: Pool, host: SimulatedHost, process: Process): Host {
  const { corosync } = pool;
  const { id, guarded, replacements, unsafeSince } = host;
  const running = (): Promise<void> => new Promise((resolve) => process.whenRunning(resolve));
  const setSuspended = async (scsiId: string, isSuspended: boolean): Promise<void> => {
    await running();
    (host.guests.get(scsiId) as Guest).isSuspended = isSuspended;
  };
  const tool = async <T>(work: (node: Node) => T): Promise<T> => {
    await pool.clock.sleep(pool.random.below(toolTime));
    await running();
    const node = corosync.nodeOf(id);
    if (node === undefined) throw new Error('corosync does not run');
    return work(node);
  };
  return {
    times: timesOf(token),
    hasPowerFencing: false,
    storageTimeout,
    record:
      pool.onDecision && (({ began, facts }) => pool.onDecision?.(id, [...began, ...facts].join('\n    '))),
    outlivesGap: () => host.outlivesGap,
    guarded: {
      read: () => new Map(guarded),
      note: (scsiId, key) => process.whenRunning(() => guarded.set(scsiId, key)),
      forget: (scsiId) =>
        process.whenRunning(() => {
          for (const notes of [replacements, unsafeSince, guarded]) notes.delete(scsiId);
        }),
      noteReplacement: (scsiId, sentence) => process.whenRunning(() => replacements.set(scsiId, sentence)),
      readReplacement: (scsiId) => replacements.get(scsiId),
      noteUnsafe(scsiId, since) {
        if (since !== undefined && !host.hasRoomForNotes) throw new Error('no space left on device');
        process.whenRunning(() => unsafeSince.set(scsiId, since));
      },
      readUnsafe: (scsiId) => unsafeSince.get(scsiId),
    },
    async joinGroup() {
      await running();
      const group = corosync.join(id);
      const events = (async function* () {
        for await (const event of group.events) {
          await running();
          yield event;
        }
      })();
      const send = async (text: string): Promise<void> => {
        await running();
        await group.send(text);
      };
      return { self: group.self, events, send, [Symbol.asyncDispose]: () => group[Symbol.asyncDispose]() };
    },
    askCluster: () =>
      tool((node) => ({
        name: clusterName,
        nodeId: id,
        hosts: corosync.votes.of(node).expected,
        twoNode: pool.isPair,
        quorate: corosync.votes.isQuorate(node),
        members: pool.hosts.map((each) => ({
          nodeId: each.id,
          name: `host${each.id}`,
          online: node.ring.some((member) => member.id === each.id),
        })),
        gone: host.dlm?.gone ?? [],
      })),
    setConsensus: (consensus) => tool((node) => void Object.assign(node, { consensus })),
    stopWaiting: () => tool((node) => corosync.forceGather(node)),
    holdDlm: (isHeld) => process.whenRunning(() => host.dlm && Object.assign(host.dlm, { isHeld })),
    askHeard: async (link) =>
      link === 0
        ? corosync.heardBy(id).filter((other) => host.hasManagement && pool.hosts[other - 1]?.hasManagement)
        : await tool(() => corosync.heardBy(id)),
    async askStalls() {
      await pool.clock.sleep(toolTime);
      await running();
      const stalls = corosync.nodeOf(id)?.stalls ?? [];
      return stalls.map(({ length, end }) => ({ length, age: pool.clock.now + pool.clock.step - end }));
    },
    expectVotes: (votes) => tool((node) => corosync.votes.expect(node, votes)),
    pathsTo: (scsiId) =>
      (host.paths.get(scsiId) ?? []).map((path) => ({
        name: path.name,
        scsiId: path.scsiId,
        isInUse: path.isInUse,
        async command(...words) {
          await running();
          return await path.command(...words).finally(running);
        },
      })),
    admitPaths: (scsiId, registered) =>
      process.whenRunning(() => {
        const paths = host.paths.get(scsiId) ?? [];
        if (paths.some(({ name }) => registered.has(name)))
          for (const path of paths) path.isAdmitted = registered.has(path.name);
      }),
    suspendWrites: (scsiId) => setSuspended(scsiId, true),
    resumeWrites: (scsiId) => setSuspended(scsiId, false),
    leavePaths: async () => {},
    tellFenced: () => {},
    isUndecided: () => tool(() => host.dlm?.isUndecided === true),
    mustFence: async (other) => host.dlm?.mustFence(other) === true,
    hasLeftoverLocks: async () => !host.hasDlm,
    reset: (why) => process.whenRunning(() => host.reset(why)),
    readRecord: () => undefined,
    adopt: async () => {},
    reload: async () => {},
    configuredHosts: () => pool.hosts.map((each) => each.id),
  };
}
