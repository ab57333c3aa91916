/** Creates a pool's cluster, or updates it after a change of the pool. Can be repeated at any time. */
import { PluginError } from '../../src/smapi/errors.ts';
import type { XenApi } from '../../src/xen-api.ts';
import { stackName } from '../ha/stack.ts';
import { callHost, type HostCalls, type Lack } from './host-calls.ts';
import { makeKey, removeKey } from './key.ts';
import { claimNodeIds } from './node-ids.ts';
import { addToPool, type Pool, type PoolHost, readPool } from './pool.ts';

/** The key in the pool's other-config that switches the cluster on. */
const mark = 'gfs2:cluster';

/** Receives a line about the progress. */
export type Note = (line: string) => void;

/** Whether the pool's cluster is switched on. */
export function isEnabled({ otherConfig }: Pool): boolean {
  return otherConfig[mark] !== undefined;
}

/**
 * Puts all hosts of the pool into one cluster.
 *
 * @throws PluginError `PoolHasHa`; `HostsNotReady` with what each lacks; `HostFailed` naming the host.
 */
export async function bringUpCluster(xapi: XenApi, note: Note): Promise<void> {
  const before = await readPool(xapi);
  refuseHa(before);
  refuseUnready(await onAll(xapi, before.hosts, 'look'), note);
  const pool = await claimNodeIds(xapi, before);
  await makeKey(xapi);
  await addToPool(xapi, pool, mark, 'enabled');
  // xapi saves them only minutes later. If it died before, a number could be used twice.
  await xapi.call('pool.sync_database');
  await configure(xapi, pool.hosts, note);
  note('starting the cluster on all hosts');
  await onAll(xapi, pool.hosts, 'start');
}

/**
 * Removes the cluster from all hosts. They keep their numbers.
 *
 * @throws PluginError `ClusterInUse` naming a host with an SR; `HostFailed`.
 */
export async function takeDownCluster(xapi: XenApi): Promise<void> {
  const pool = await readPool(xapi);
  if (pool.ha?.stack === stackName)
    throw new PluginError(
      'ClusterInUse',
      "The pool's high availability uses the cluster; run: xe pool-ha-disable",
    );
  // Check all hosts first, because a host that uses an SR would stop without the others.
  for (const [{ label }, { cluster }] of await onAll(xapi, pool.hosts, 'status')) {
    if (cluster.mounts.length + cluster.lockspaces.length === 0) continue;
    throw new PluginError(
      'ClusterInUse',
      `${label} has a shared SR attached; detach it from all hosts first (xe pbd-unplug).`,
    );
  }
  await onAll(xapi, pool.hosts, 'stop');
  await xapi.call('pool.remove_from_other_config', pool.ref, mark);
  await removeKey(xapi);
  await xapi.call('pool.sync_database');
}

/** Writes the configuration on every host before corosync reads it. Otherwise the hosts would count votes differently. */
async function configure(xapi: XenApi, hosts: readonly PoolHost[], note: Note): Promise<void> {
  note(`writing the configuration of ${hosts.length} hosts`);
  const answers = await onAll(xapi, hosts, 'set-up');
  const [digest] = [...answers.values()].map((answer) => answer.digest);
  const other = [...answers].find(([, answer]) => answer.digest !== digest);
  if (other !== undefined) {
    throw new PluginError(
      'HostFailed',
      `${other[0].label} has formed another configuration than ${hosts[0]?.label}; repeat the command.`,
    );
  }
  const running = [...answers].find(([, { runsWithAnother }]) => runsWithAnother);
  if (running !== undefined) await callHost(xapi, running[0], 'reload');
  noteByHosts(answers, ({ opened }) => (opened === undefined ? [] : [opened]), note);
  for (const [{ label }, { notOpened }] of answers) {
    if (notOpened !== undefined) throw new PluginError('HostFailed', `${label}: ${notOpened}`);
  }
}

/** Notes each line once, with the hosts that it is about. */
function noteByHosts<Answer>(
  answers: ReadonlyMap<PoolHost, Answer>,
  linesOf: (answer: Answer) => readonly string[],
  note: Note,
): void {
  const hosts = new Map<string, readonly string[]>();
  for (const [{ label }, answer] of answers) {
    for (const line of linesOf(answer)) hosts.set(line, [...(hosts.get(line) ?? []), label]);
  }
  for (const [line, labels] of hosts)
    note(`${labels.length === answers.size ? 'all hosts' : labels.join(', ')}: ${line}`);
}

/** Makes a call on all hosts at once. */
export async function onAll<Name extends keyof HostCalls>(
  xapi: XenApi,
  hosts: readonly PoolHost[],
  name: Name,
): Promise<ReadonlyMap<PoolHost, HostCalls[Name]>> {
  return new Map(
    await Promise.all(hosts.map(async (host) => [host, await callHost(xapi, host, name)] as const)),
  );
}

/** @throws PluginError `PoolHasHa` */
export function refuseHa(pool: Pool): void {
  const hindrance = hindranceByHa(pool);
  if (hindrance !== undefined) throw new PluginError('PoolHasHa', hindrance);
}

/** The error for a pool in which another cluster stack runs high availability. */
export function hindranceByHa({ ha }: Pool): string | undefined {
  if (ha === undefined || ha.stack === stackName) return undefined;
  return `The pool's high availability is on, and keeps using ${ha.stack || 'xhad'}. That daemon and the cluster could each reset different hosts. To switch, run: xe pool-ha-disable, gfs2-sr pool enable, xe pool-ha-enable`;
}

function refuseUnready(looks: ReadonlyMap<PoolHost, HostCalls['look']>, note: Note): void {
  const describe = ({ about, found, mend, needed }: Lack): string =>
    `${needed ? '' : 'warning: '}${about}: ${found}; fix: ${mend}`;
  noteByHosts(looks, ({ lacks }) => lacks.map(describe), note);
  const hindered = new Set(
    [...looks].flatMap(([{ label }, { lacks }]) => (lacks.some(({ needed }) => needed) ? [label] : [])),
  );
  if (hindered.size > 0) {
    throw new PluginError(
      'HostsNotReady',
      `${[...hindered].join(', ')} cannot join yet. Fix the problems above, and repeat the command.`,
    );
  }
  const byInitiator = new Map<string, string>();
  for (const [{ label }, { initiator }] of looks) {
    const twin = byInitiator.get(initiator);
    if (twin !== undefined) {
      throw new PluginError(
        'HostsNotReady',
        `${twin} and ${label} have the same iSCSI name ${initiator}, so the array takes them for one host. Give one of them another name: xe host-param-set uuid=… iscsi_iqn=…`,
      );
    }
    byInitiator.set(initiator, label);
  }
}
