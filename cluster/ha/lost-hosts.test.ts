import { afterEach, expect, it, vi } from 'vitest';
import { LostHosts } from './lost-hosts.ts';
import type { HaCluster, HaHost } from './ports.ts';
import { Replica } from './replica.ts';
import { type HostEntry, initialState, isLive, withEntry } from './state.ts';

afterEach(() => vi.restoreAllMocks());

const settings = {
  generation: 'first',
  timeout: 15_000,
  hosts: [1, 2].map((nodeId) => ({ nodeId, uuid: `host${nodeId}` })),
};

interface Situation {
  readonly own?: Partial<HostEntry>;
  readonly lost?: Partial<HostEntry>;
  readonly hasKey?: boolean;
  /** For how many seconds its slot was silent when it was lost. */
  readonly silence?: number;
  readonly isAllStorageFenced?: () => Promise<boolean>;
}

/** Lets host 1 watch the lost host 2 with a fake clock. Answers after how many seconds it calls that host dead. */
async function watch({ own, lost, hasKey, silence, isAllStorageFenced = async () => true }: Situation) {
  let seconds = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => seconds * 1000);
  const first = initialState(settings, 'lun', undefined);
  const hosts = first.hosts.map(
    (entry, index): HostEntry => ({ ...entry, boot: 'boot', phase: 'armed', ...[own, lost][index] }),
  );
  const state = { ...first, hosts };
  const host: HaHost = {
    uuid: 'host1',
    boot: 'boot',
    store: { read: () => state, write: () => {}, noteRenewal: () => {}, readRenewal: () => undefined },
    readSettings: () => settings,
    findHeartbeatSr: () => undefined,
    startWatchdog: async () => {},
    isAllStorageFenced,
    reset: (why) => expect.unreachable(why),
  };
  const cluster: HaCluster = {
    gap: 120_000,
    quorum: {
      isBacked: true,
      present: new Set([1]),
      mayBeFenced: false,
      hasFenced: () => true,
      wasInDoubtSince: () => false,
    },
    ask: async () => {},
    tell: async () => {},
    hasAllMessages: async () => true,
    isManagedWithoutSelf: async () => false,
    lastReading: () => ({
      at: performance.now(),
      hosts: hasKey ? [2] : [],
      silences: new Map(silence === undefined ? [] : [[2, (silence + seconds) * 1000]]),
    }),
  };
  const replica = new Replica(host, cluster);
  const lostHosts = new LostHosts(host, cluster, replica);
  for (; seconds < 3_600; seconds += 1) {
    await lostHosts.check();
    if (!replica.others.some(isLive)) return { seconds, replica, state };
  }
  return { seconds: undefined, replica, state };
}

const own = { role: 'coordinator' } as const;

it.each<[string, number | undefined, Situation]>([
  ['a member with only fenced SRs', 20, { own }],
  ['a member with another shared SR', 50, { own, isAllStorageFenced: async () => false }],
  [
    'a member with unknown SRs',
    50,
    { own, isAllStorageFenced: () => Promise.reject(new Error('no answer')) },
  ],
  ['the coordinator', 50, { lost: own }],
  ['a host that still has its key', undefined, { own, hasKey: true }],
  ['a member whose lease has ended during its fence', 0, { own, silence: 50 }],
  ['the coordinator with a slot', 28, { lost: own, silence: 22 }],
  ['a disarmed host with a slot', 133, { own, lost: { phase: 'disarmed' }, silence: 22 }],
  ['a disarmed host without one', undefined, { own, lost: { phase: 'disarmed' } }],
])('%s counts as dead after %s s', async (_, seconds, situation) => {
  expect((await watch(situation)).seconds).toBe(seconds);
});

it('late news of a dead host give it neither its life nor its role back', async () => {
  const { replica, state } = await watch({ lost: { role: 'candidate' } });
  replica.merge(withEntry(state, { ...(state.hosts[1] as HostEntry), revision: 9, role: 'coordinator' }));
  expect(replica.others).toMatchObject([{ phase: 'down', role: 'member' }]);
});
