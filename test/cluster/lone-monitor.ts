/** The LUNs of one monitor, without corosync. The other hosts of its cluster are fake, and have no slots, as with an older version. */
import type { GuardedLuns } from '../../cluster/guard/guarded-luns.ts';
import { Contact } from '../../cluster/monitor/contact.ts';
import { Luns } from '../../cluster/monitor/luns.ts';
import type { Peers } from '../../cluster/monitor/peers.ts';
import type { LunPath } from '../../cluster/reservations/index.ts';
import { timesOf } from '../../cluster/witness/times.ts';

interface Options {
  readonly hosts: readonly number[];
  readonly self: number;
  readonly guarded: GuardedLuns;
  pathsTo(): readonly LunPath[];
  /** Stands for the other hosts, and answers those that have registered. */
  registerUsers?(contact: Contact): Promise<readonly number[]>;
}

export function startLoneMonitor({ hosts, self, guarded, pathsTo, registerUsers }: Options) {
  const kernel = { isSuspended: false, resets: [] as string[] };
  const nothing = async (): Promise<void> => {};
  const host = {
    ...{ guarded, pathsTo, times: timesOf(10_000), hasPowerFencing: false, storageTimeout: 120_000 },
    ...{
      setConsensus: nothing,
      stopWaiting: nothing,
      expectVotes: nothing,
      holdDlm: nothing,
      leavePaths: nothing,
    },
    askHeard: async () => hosts,
    askStalls: async () => [],
    configuredHosts: () => hosts,
    outlivesGap: () => true,
    hasLeftoverLocks: async () => false,
    reset: (why: string) => void (kernel.resets.includes(why) || kernel.resets.push(why)),
    suspendWrites: async () => void Object.assign(kernel, { isSuspended: true }),
    resumeWrites: async () => void Object.assign(kernel, { isSuspended: false }),
  };
  const contact = new Contact(host);
  const members = hosts.map((nodeId) => ({ nodeId, name: `host${nodeId}`, online: true }));
  const votes = { hosts: hosts.length, twoNode: hosts.length === 2, quorate: true, members };
  contact.facts = { name: 'test', nodeId: self, gone: [], ...votes };
  contact.quorum.count(votes);
  contact.quorum.update(hosts, performance.now());
  contact.peers = {
    awaitMessages: nothing,
    registerUsers: () => registerUsers?.(contact),
  } as unknown as Peers;
  // corosync returns each probe at once.
  for (const name of ['answeredAt', 'steadyAt'])
    Object.defineProperty(contact.ring, name, { get: () => performance.now() });
  return { contact, luns: new Luns(host, contact), kernel };
}
