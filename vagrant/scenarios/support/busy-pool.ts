/** The start of a scenario about the cluster: hosts that fence by the storage, share an SR, and each write to a disk. */
import type { Stage } from '../scenario.ts';
import { formCluster } from './cluster.ts';
import { attachSr, type Sr } from './sr.ts';
import { temporarySr } from './temporary-sr.ts';
import { startWork, type Working } from './work.ts';

export async function startBusyPool(
  stage: Stage,
): Promise<{ readonly sr: Sr; readonly working: readonly Working[] }> {
  const { hosts, host, step, afterwards } = stage;
  await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
  afterwards(() => formCluster(hosts, 'power'));
  const sr = await temporarySr(stage, host(1), { target: 'pool', number: 1 }, 'the SR of a busy pool');
  const working: Working[] = [];
  await step('the SR and a disk on each host', async () => {
    await attachSr(hosts, sr);
    working.push(...(await Promise.all(hosts.map((each) => startWork(each, sr)))));
    return 'all write';
  });
  return { sr, working };
}
