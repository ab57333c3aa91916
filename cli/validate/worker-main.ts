/**
 * `gfs2-sr-validate GROUP`, which the monitor starts. It answers the calls in a process group of corosync, whose messages are encrypted.
 * It cleans up and ends when the command leaves that group, also if the command is killed.
 */
import { setPriority } from 'node:os';
import { joinGroup } from '../../cluster/group/index.ts';
import { requireCluster } from '../../cluster/index.ts';
import { keyOf } from '../../cluster/reservations/keys.ts';
import { moveHelperToScope } from '../../datapath/disks/scope.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { type Call, leaderOf, type Reply } from './calls.ts';
import { Worker } from './worker.ts';

async function main(name: string): Promise<void> {
  // A restart of the monitor must neither end this process nor wait for it.
  await moveHelperToScope('validate', [process.ppid, process.pid]);
  setPriority(0);
  const cluster = await requireCluster();
  const worker = new Worker(keyOf(cluster.name, cluster.nodeId));
  const leader = leaderOf(name);
  const working = new Set<Promise<unknown>>();
  await using group = await joinGroup(name);
  const answer = async ({ id, method, args }: Call): Promise<void> => {
    const work = async (): Promise<unknown> => await Reflect.apply(worker[method], worker, args);
    const reply: Reply = await work().then(
      (value) => ({ id, value }),
      (error: unknown) => ({ id, error: messageOf(error) }),
    );
    await group.send(JSON.stringify(reply));
  };
  try {
    for await (const event of group.events) {
      if (event.kind === 'members' && !event.members.some(leader)) break;
      const call =
        event.kind === 'message' && leader(event.from) ? (JSON.parse(event.text) as Call) : undefined;
      if (call?.to === cluster.nodeId) working.add(answer(call).catch(() => {}));
    }
  } finally {
    await Promise.all(working);
    await worker.finish();
  }
}

void main(process.argv[3] ?? '').then(
  () => process.exit(0),
  (error: unknown) => {
    log('error', `this host's part of gfs2-sr pool validate has failed: ${messageOf(error)}`);
    process.exit(1);
  },
);
