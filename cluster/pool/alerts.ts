/** Sends messages that xapi's clients show to admins. */
import { waitUntil } from '../../src/wait.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { isEnabled } from './bring-up.ts';
import { nodeIds } from './node-ids.ts';
import { readPool } from './pool.ts';

/** Milliseconds; the coordinator itself may be the host that is lost. */
const limit = 60_000;
/** After the loss of the coordinator, xapi answers again only when that host is back, or another one has its role. */
const untilCoordinator = { timeout: 3_600_000, atFirst: 1_000, every: 30_000 };
/** xapi's priorities go from 1, the most urgent, to 5. This one means that a failure needs attention. */
const priority = 2;

/**
 * Reports that the cluster cannot follow the pool, for example because a new host lacks a requirement.
 *
 * @param why a sentence with the fix.
 * @throws Error if xapi does not accept it.
 */
export async function tellNotFollowing(why: string): Promise<void> {
  await withXenApi(limit, async (xapi) => {
    const { uuid } = await readPool(xapi);
    const text = `The cluster below the pool's shared SRs cannot follow the pool: ${why}`;
    await xapi.call('message.create', 'GFS2_POOL_NOT_FOLLOWED', priority, 'Pool', uuid, text);
  });
}

/**
 * Reports a fenced host. Does nothing if `pool enable` did not create the cluster.
 *
 * @param nodeId its number in corosync.
 * @throws Error if xapi does not accept it within an hour.
 */
export async function tellFenced(nodeId: number): Promise<void> {
  const time = new Date();
  let failure: unknown;
  const isSent = async (): Promise<boolean> => {
    try {
      await sendFenced(nodeId, time);
      return true;
    } catch (error) {
      failure = error;
      return false;
    }
  };
  if (!(await waitUntil(isSent, untilCoordinator))) throw failure;
}

async function sendFenced(nodeId: number, time: Date): Promise<void> {
  await withXenApi(limit, async (xapi) => {
    const pool = await readPool(xapi);
    const ids = nodeIds(pool);
    const host = pool.hosts.find(({ uuid }) => ids.get(uuid) === nodeId);
    if (!isEnabled(pool) || host === undefined) return;
    const next =
      pool.ha === undefined
        ? `Make sure that it is off or has booted again. Then run xe host-declare-dead uuid=${host.uuid}, and start its VMs elsewhere.`
        : 'High availability restarts its protected VMs.';
    const text = `${host.label} was lost, and the other hosts fenced it at ${time.toISOString().slice(11, 19)} UTC. ${next}`;
    await xapi.call('message.create', 'GFS2_HOST_FENCED', priority, 'Host', host.uuid, text);
  });
}
