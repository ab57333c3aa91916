/** Updates the cluster after changes of xapi's pool: new hosts join the cluster, and removed ones leave it. */
import { readFileSync } from 'node:fs';
import { isCoordinator } from '../../src/pool-role.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { rest } from '../../src/wait.ts';
import { withXenApi, type XenApi } from '../../src/xen-api.ts';
import { askCorosync, type CorosyncMember } from '../corosync.ts';
import { formCorosyncConf } from '../corosync-conf.ts';
import { hostFiles } from '../host-files.ts';
import { tellNotFollowing } from '../pool/alerts.ts';
import { bringUpCluster, isEnabled, refuseHa } from '../pool/bring-up.ts';
import { callHost } from '../pool/host-calls.ts';
import { readKey } from '../pool/key.ts';
import { nodeIds } from '../pool/node-ids.ts';
import { planCluster } from '../pool/plan.ts';
import { type Pool, type PoolHost, readPool } from '../pool/pool.ts';
import { plugStorage } from '../pool/shared-srs.ts';

/** Milliseconds between two checks of the pool, and for one update of the cluster. */
const pause = 20_000;
/** The same after a second failure, because a missing requirement stays missing for a while. */
const longPause = 120_000;
const limit = 600_000;
/** Milliseconds for the answer of a host that may be off. */
const timeout = 20_000;
/** For how long a removed host may stay in the cluster. It leaves by itself, and reboots. */
const farewell = 300_000;

/**
 * Checks the pool repeatedly, on its coordinator. Events of xapi would be faster, but they stop silently when its
 * database returns to an earlier state.
 */
export async function followPool(signal: AbortSignal): Promise<void> {
  let [said, failures] = ['', 0];
  let waitsSince: number | undefined;
  while (!signal.aborted) {
    await rest(failures < 2 ? pause : longPause, signal);
    if (signal.aborted || !isCoordinator()) continue;
    try {
      const leaving = await withXenApi(limit, bringInStep);
      waitsSince = leaving.length === 0 ? undefined : (waitsSince ?? performance.now());
      if (waitsSince !== undefined && performance.now() - waitsSince > farewell) throw staysBehind(leaving);
      [said, failures] = ['', 0];
    } catch (error) {
      const { message } = error as Error;
      failures += 1;
      // A host that joins has no address to xapi for some seconds.
      if (failures === 1 || message === said) continue;
      said = message;
      log('warning', `the cluster cannot follow the pool: ${message}`);
      await tellNotFollowing(message).catch(() => {});
    }
  }
}

/** Updates the cluster. Returns removed hosts that still run it, because they must leave first. */
async function bringInStep(xapi: XenApi): Promise<readonly CorosyncMember[]> {
  const pool = await readPool(xapi);
  if (!isEnabled(pool)) return [];
  // High availability can be switched on at any time.
  refuseHa(pool);
  // xapi refuses changes of its hosts then.
  if (pool.ha !== undefined) return [];
  const newcomers = await findNewcomers(xapi, pool);
  if (newcomers.length === 0 && (await isInStep(xapi, pool))) return [];
  const leaving = await leavingHosts(pool);
  if (leaving.length > 0) return leaving;
  log('info', 'the hosts of the pool have changed, and the cluster follows');
  await bringUpCluster(xapi, (line) => log('info', line));
  for (const { ref } of newcomers) await plugStorage(xapi, ref);
  return [];
}

/** Whether the configuration has the hosts of the pool. */
async function isInStep(xapi: XenApi, pool: Pool): Promise<boolean> {
  const plan = planCluster(pool, await readKey(xapi));
  return readFileSync(hostFiles.corosyncConf, 'utf8') === formCorosyncConf(plan);
}

/**
 * The hosts that were never in the cluster, and those without its configuration, because they left the pool or the cluster
 * and have returned.
 */
async function findNewcomers(xapi: XenApi, pool: Pool): Promise<readonly PoolHost[]> {
  const ids = nodeIds(pool);
  // If corosync does not answer, no host counts as returned. The next check comes soon.
  const members = (await askCorosync().catch(() => undefined))?.members;
  const online = new Set(members?.filter((member) => member.online).map(({ nodeId }) => nodeId));
  const isNew = await Promise.all(
    pool.hosts.map(async (host) => {
      const id = ids.get(host.uuid);
      if (id === undefined) return true;
      if (members === undefined || online.has(id)) return false;
      // A host that does not answer is off, or boots.
      const answer = await callHost(xapi.within(timeout), host, 'status').catch(() => undefined);
      return answer?.digest === '';
    }),
  );
  return pool.hosts.filter((_, index) => isNew[index]);
}

async function leavingHosts(pool: Pool): Promise<readonly CorosyncMember[]> {
  const ids = nodeIds(pool);
  const staying = new Set(pool.hosts.map(({ uuid }) => ids.get(uuid)));
  const members = (await askCorosync())?.members ?? [];
  return members.filter(({ nodeId, online }) => online && !staying.has(nodeId));
}

function staysBehind(hosts: readonly CorosyncMember[]): PluginError {
  const names = hosts.map(({ name }) => name).join(' and ');
  return new PluginError(
    'HostStaysInCluster',
    `${names} left the pool, and still ${hosts.length === 1 ? 'runs' : 'run'} its cluster; run there: gfs2-sr cluster leave`,
  );
}
