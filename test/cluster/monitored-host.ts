/**
 * A host's monitor, with the real corosync and the real target, and without a kernel: `monitored-host.ts PORTAL PORT HOSTS TOKEN [UUID]`. Its paths are
 * sessions of its own, and a reset ends the process with code 9. Each line of its input is a request, `write N`, `held`, `shut down [MOUNTED LUN]`, `gone HOST`, `lose dlm`, `lose all paths`, `lose a path` or `find it`; each is
 * answered by a line of JSON.
 */
import { createInterface } from 'node:readline';
import { askCorosync } from '../../cluster/corosync.ts';
import {
  askHeard,
  askStalls,
  expectVotes,
  setConsensus,
  stopWaiting,
} from '../../cluster/corosync-controls.ts';
import { joinGroup } from '../../cluster/group/index.ts';
import { guardedLuns } from '../../cluster/guard/guarded-luns.ts';
import type { Request } from '../../cluster/guard/requests.ts';
import { Monitor } from '../../cluster/monitor/monitor.ts';
import { leaveAtShutdown } from '../../cluster/monitor/shutdown.ts';
import { timesOf } from '../../cluster/witness/times.ts';
import { addFakeHa } from '../ha/fake-ha-host.ts';
import { fakeReset, recordDecision } from './fake-reset.ts';
import { SessionPath } from './lun-hosts.ts';

const [host = '', port, hosts, token, uuid] = process.argv.slice(2);
const name = `host-${process.pid}`;
const paths = new Map<string, readonly SessionPath[]>(
  await Promise.all(
    [1, 2].map(async (lun) => {
      const open = () => SessionPath.open({ host, port: Number(port) }, name, lun);
      return [`lun${lun}`, [await open(), await open()]] as const;
    }),
  ),
);
/** The LUNs to which writes wait. */
const held = new Set<string>();
/** The hosts that have left the cluster in good order. */
let gone: readonly number[] = [];
/** Whether its dlm_controld would be gone. */
let hasLeftoverLocks = false;
const monitor = new Monitor({
  guarded: guardedLuns,
  ...{ setConsensus, stopWaiting, askHeard, askStalls, expectVotes },
  times: { ...timesOf(Number(token)), gap: 12_000, watchdog: 1_000 },
  hasPowerFencing: false,
  outlivesGap: () => true,
  holdDlm: () => {},
  joinGroup: () => joinGroup('test:monitors'),
  async askCluster() {
    const corosync = await askCorosync();
    if (corosync === undefined) throw new Error('corosync does not run');
    return { ...corosync, name: corosync.clusterName, hosts: corosync.expectedVotes, gone };
  },
  // Its hosts stay the same.
  readRecord: () => undefined,
  adopt: async () => {},
  reload: async () => {},
  configuredHosts: () => Array.from({ length: Number(hosts) }, (_, index) => index + 1),
  pathsTo: (scsiId) => paths.get(scsiId) ?? [],
  suspendWrites: async (scsiId) => void held.add(scsiId),
  resumeWrites: async (scsiId) => void held.delete(scsiId),
  storageTimeout: 5_000,
  leavePaths: async () => {},
  tellFenced: () => {},
  isUndecided: async () => false,
  hasLeftoverLocks: async () => hasLeftoverLocks,
  record: recordDecision,
  reset: fakeReset,
});
const { signal } = new AbortController();
const ha = uuid ? await addFakeHa(monitor, uuid, signal) : undefined;
void monitor.followCluster(signal);
void monitor.luns.watch(signal);
void monitor.followQuorum(signal);

async function answer(line: string): Promise<unknown> {
  const [, lun] = /^write (\d)$/.exec(line) ?? [];
  if (lun !== undefined)
    return await Promise.all((paths.get(`lun${lun}`) ?? []).map((path) => path.mayWrite()));
  if (line === 'held') return [...held].sort();
  const [, leaver] = /^gone (\d+)$/.exec(line) ?? [];
  if (leaver !== undefined) {
    gone = [Number(leaver)];
    return undefined;
  }
  if (line === 'lose dlm') {
    hasLeftoverLocks = true;
    return undefined;
  }
  if (line === 'lose a path' || line === 'find it') {
    for (const [path] of paths.values()) if (path !== undefined) path.isLate = line !== 'find it';
    return undefined;
  }
  if (line === 'lose all paths') {
    paths.clear();
    return undefined;
  }
  if (line.startsWith('shut down')) {
    await leaveAtShutdown(monitor.luns, ha, async (scsiId) => {
      if (line.includes(scsiId)) throw new Error('It is still mounted.');
    });
    return monitor.luns.list;
  }
  const request = JSON.parse(line) as Request;
  if (request.call === 'doubt') return await monitor.mayHaveBeenLost();
  if (request.call === 'waits') return monitor.waits;
  if (request.call === 'ha') return ha?.summary;
  if (request.call === 'confirm-off') await ha?.confirmOff();
  if (request.call === 'guard') await monitor.luns.guard(request.scsiId);
  if (request.call === 'release') await monitor.luns.release(request.scsiId);
  if (request.call === 'clear') await monitor.luns.clear(request.scsiId);
  if (request.call === 'fence') await monitor.fence(request.host);
  return monitor.luns.list;
}

for await (const line of createInterface({ input: process.stdin })) {
  void answer(line).then(
    (value) => process.stdout.write(`${JSON.stringify({ line, value })}\n`),
    ({ name, message }: Error) => process.stdout.write(`${JSON.stringify({ line, name, message })}\n`),
  );
}
process.exit(0);
