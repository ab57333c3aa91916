/**
 * A host that is to join clusters and leave them, with the real corosync and the real invitations; it has its files in /run, and no
 * LUNs. Each line of its input is a command; each is answered by a line of JSON.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { askCorosync } from '../../cluster/corosync.ts';
import { configuredHosts } from '../../cluster/corosync-conf.ts';
import {
  askHeard,
  askStalls,
  expectVotes,
  setConsensus,
  stopWaiting,
} from '../../cluster/corosync-controls.ts';
import { joinGroup } from '../../cluster/group/index.ts';
import { guardedLuns } from '../../cluster/guard/guarded-luns.ts';
import { parseInvitation } from '../../cluster/members/invitation.ts';
import { Invitations } from '../../cluster/members/invitations.ts';
import { askToJoin } from '../../cluster/members/join.ts';
import { formRecord, type MembersRecord, parseRecord } from '../../cluster/members/record.ts';
import type { ClusterFacts } from '../../cluster/monitor/contact.ts';
import { Monitor } from '../../cluster/monitor/monitor.ts';
import { reloadCorosync } from '../../cluster/set-up.ts';
import { unblockCluster } from '../../cluster/unblock.ts';
import { timesOf } from '../../cluster/witness/times.ts';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { corosyncConf, formTestConf } from './corosync-network.ts';

const recordFile = '/run/members.json';

/** What corosync has said, while it stays the same. */
let unchanged: ClusterFacts | undefined;

async function askCluster(): Promise<ClusterFacts> {
  if (unchanged !== undefined) return unchanged;
  const corosync = await askCorosync();
  if (corosync === undefined) throw new PluginError('ClusterNotRunning', 'corosync does not run');
  return { ...corosync, name: corosync.clusterName, hosts: corosync.expectedVotes, gone: [] };
}

async function adopt(record: MembersRecord): Promise<void> {
  // As the product does: another host may make corosync read it now, and an empty file costs the quorum for good.
  writeFileAtomically(corosyncConf, formTestConf(record));
  writeFileAtomically(recordFile, formRecord(record));
}

const monitor = new Monitor({
  ...{ setConsensus, stopWaiting, askHeard, askStalls, expectVotes },
  times: timesOf(1_000),
  hasPowerFencing: false,
  outlivesGap: () => true,
  holdDlm: () => {},
  guarded: guardedLuns,
  joinGroup: () => joinGroup('test:monitors'),
  askCluster,
  pathsTo: () => [],
  leavePaths: async () => {},
  suspendWrites: async () => {},
  resumeWrites: async () => {},
  storageTimeout: Number.POSITIVE_INFINITY,
  tellFenced: () => {},
  isUndecided: async () => false,
  hasLeftoverLocks: async () => false,
  reset: () => process.exit(9),
  readRecord: () => (existsSync(recordFile) ? parseRecord(readFileSync(recordFile, 'utf8')) : undefined),
  adopt,
  reload: reloadCorosync,
  configuredHosts: () => configuredHosts(readFileSync(corosyncConf, 'utf8')),
});
const invitations = new Invitations(monitor.members, () => Buffer.alloc(256, 'key'));
const { signal } = new AbortController();
void monitor.followCluster(signal);
void monitor.followMembers(signal);

const commands: Readonly<Record<string, (...args: readonly string[]) => Promise<unknown>>> = {
  async begin(record = '') {
    await adopt(parseRecord(record));
  },
  invite: () => invitations.make(),
  async join(address = '', invitation = '', name = '') {
    const { record, key } = await askToJoin(address, parseInvitation(invitation), name);
    await adopt(record);
    return { nodes: record.nodes, key: key.length };
  },
  leave: () => monitor.members.leave(),
  remove: (name = '') => monitor.members.remove(name),
  /** Changes the record many times, one after the other. */
  async count(times = '') {
    unchanged = undefined;
    const facts = await askCluster();
    if (facts.quorate) unchanged = facts;
    for (let time = 0; time < Number(times); time++) {
      await monitor.members.change((record, { nodeId }) => ({
        ...record,
        revision: record.revision + 1,
        lastId: record.lastId + 1,
        // No two hosts make the same change.
        token: 1000 + nodeId,
      }));
    }
  },
  /** Changes it, and dies before corosync hears of it. */
  async 'remove-and-die'(name = '') {
    const removed = monitor.members.remove(name);
    while (readFileSync(recordFile, 'utf8').includes(`"${name}"`)) {
      await Promise.race([removed, new Promise(setImmediate)]);
    }
    process.kill(process.pid, 'SIGKILL');
    await removed;
  },
  record: async () => JSON.parse(readFileSync(recordFile, 'utf8')),
  cluster: askCluster,
  unblock: unblockCluster,
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name = '', ...args] = line.split(' ');
  try {
    process.stdout.write(`${JSON.stringify({ value: (await commands[name]?.(...args)) ?? null })}\n`);
  } catch (error) {
    const { name: kind, message } = error as Error;
    process.stdout.write(`${JSON.stringify({ error: `${kind}: ${message}` })}\n`);
  }
}
process.exit(0);
