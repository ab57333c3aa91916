/** Sets this host up for a cluster. */
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { dirname } from 'node:path';
import { removeFile, writeFileAtomically } from '../src/atomic-file.ts';
import { readText } from '../src/proc.ts';
import { PluginError } from '../src/smapi/errors.ts';
import { isSystemdHost } from '../src/systemd/booted.ts';
import { logOf } from '../src/systemd/logs.ts';
import { unitStates } from '../src/systemd/unit-states.ts';
import { reloadUnits } from '../src/systemd/units.ts';
import { ask } from './ask.ts';
import type { ClusterConfiguration, ClusterNode } from './configuration.ts';
import { formCorosyncConf } from './corosync-conf.ts';
import { kernelLockspaces } from './dlm.ts';
import { formDlmConf } from './dlm-conf.ts';
import { hostFiles } from './host-files.ts';
import { closePorts } from './ports.ts';
import { unitFiles } from './unit-files.ts';

/** The result of a set-up. */
export interface SetUp {
  /** This host. */
  readonly node: ClusterNode;
  /** The files that it changed. */
  readonly written: readonly string[];
  /** Whether the running cluster still has the earlier configuration. */
  readonly restartNeeded: boolean;
  /** The hosts that no fencing device fences. */
  readonly unfenced: readonly string[];
}

interface HostFile {
  readonly path: string;
  readonly content: string | Uint8Array;
  readonly mode: number;
}

/**
 * Writes the configuration of corosync, dlm and systemd. Starts nothing. A repetition changes nothing.
 *
 * @param record the member list, if the hosts manage it themselves.
 * @throws PluginError `NotOfThisCluster` if no node has an address of this host. `ClusterInUse` if
 *   more than the list of hosts would change while a lockspace of dlm exists here.
 */
export async function setUpCluster(configuration: ClusterConfiguration, record?: string): Promise<SetUp> {
  const node = thisNode(configuration.nodes);
  const files: readonly HostFile[] = [
    { path: hostFiles.corosyncConf, content: formCorosyncConf(configuration), mode: 0o644 },
    // It has passwords of agents.
    { path: hostFiles.dlmConf, content: formDlmConf(configuration.fencing), mode: 0o600 },
    // After the others, because the record counts as applied.
    ...(record === undefined ? [] : [{ path: hostFiles.members, content: record, mode: 0o644 }]),
    // Last, because a host without a key is in no cluster. So a killed set-up can be repeated.
    { path: hostFiles.corosyncKey, content: configuration.key, mode: 0o400 },
  ];
  const changed = files.filter(differs);
  const inUse = kernelLockspaces();
  if (changed.length > 0 && inUse.length > 0 && !changed.every(changesHostsOnly)) {
    throw new PluginError(
      'ClusterInUse',
      `This host uses the cluster for ${inUse.join(', ')}, so ${changed.map(({ path }) => path).join(', ')} cannot change; detach its SRs first.`,
    );
  }
  const units = unitFiles
    .map(({ path, content }) => ({ path: `${hostFiles.systemd}/${path}`, content, mode: 0o644 }))
    .filter(differs);
  for (const { path, content, mode } of [...changed, ...units]) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileAtomically(path, content, mode);
  }
  if (record === undefined) removeFile(hostFiles.members);
  if (units.length > 0) await reloadUnits();
  return {
    node,
    written: [...changed, ...units].map(({ path }) => path),
    restartNeeded: changed.length > 0 && (await clusterRuns()),
    unfenced: configuration.nodes
      .filter(
        ({ id }) =>
          configuration.fencing.length > 0 &&
          !configuration.fencing.some(({ connections }) =>
            connections.some(({ node: other }) => other === id),
          ),
      )
      .map(({ name }) => name),
  };
}

/** @throws PluginError `ClusterOfOthers` if another tool has set up corosync here. */
export function requireOwnFiles(): void {
  const text = readText(hostFiles.corosyncConf);
  if (text === undefined || text.startsWith('# Written by gfs2-sr')) return;
  throw new PluginError(
    'ClusterOfOthers',
    `gfs2-sr has not written ${hostFiles.corosyncConf}. Leave that cluster by its own tool.`,
  );
}

/** Removes the configuration of a stopped cluster from this host. */
export async function forgetCluster(): Promise<void> {
  // The key first, because no service starts without it.
  for (const name of ['corosyncKey', 'corosyncConf', 'dlmConf', 'members'] as const)
    removeFile(hostFiles[name]);
  for (const { path } of unitFiles) removeFile(`${hostFiles.systemd}/${path}`);
  if (isSystemdHost()) await reloadUnits();
  await closePorts();
}

/** Makes corosync read its configuration again on every host of the cluster. Each host reads its own file. */
export async function reloadCorosync(): Promise<void> {
  const { exitCode, stderr } = await ask('corosync', 'corosync-cfgtool', ['-R']);
  if (exitCode === 0) return;
  throw new PluginError(
    'ClusterNotReloaded',
    `Corosync does not take its new configuration: ${stderr.trim()}; see ${logOf('corosync')}.`,
  );
}

/** Whether only the list of hosts differs. corosync accepts that while SRs are in use. */
function changesHostsOnly({ path, content }: HostFile): boolean {
  if (path === hostFiles.members) return true;
  if (path !== hostFiles.corosyncConf || !existsSync(path)) return false;
  const rest = (text: string): string =>
    text.replace(/^nodelist \{.*?^\}$/ms, '').replace(/^ *two_node:.*\n/m, '');
  return rest(readFileSync(path, 'utf8')) === rest(String(content));
}

/** Whether a daemon of the cluster runs here, maybe with an earlier configuration. */
async function clusterRuns(): Promise<boolean> {
  const states = await unitStates(['corosync.service', 'dlm.service']);
  return [...states.values()].some(({ active }) => active === 'active');
}

function thisNode(nodes: readonly ClusterNode[]): ClusterNode {
  const own = new Set(
    Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
  );
  const mine = nodes.filter(({ addresses }) => addresses.some((address) => own.has(address)));
  const [node] = mine;
  if (node === undefined || mine.length > 1) {
    const what =
      node === undefined
        ? 'None of the nodes has an address of this host'
        : `${mine.map(({ name }) => name).join(' and ')} all have addresses of this host`;
    throw new PluginError('NotOfThisCluster', `${what}; correct the addresses, or set up another host.`);
  }
  const missing = node.addresses.find((address) => !own.has(address));
  if (missing !== undefined) {
    throw new PluginError(
      'NotOfThisCluster',
      `This host is ${node.name} by its other address, but has no ${missing}; correct it, or bring that network up.`,
    );
  }
  return node;
}

function differs({ path, content, mode }: HostFile): boolean {
  try {
    return (statSync(path).mode & 0o777) !== mode || !readFileSync(path).equals(Buffer.from(content));
  } catch {
    return true;
  }
}
