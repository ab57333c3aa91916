/**
 * Opens the cluster's ports in this host's firewall, for the addresses in corosync.conf.
 *
 * xapi's plugin firewall-port would open a port for all addresses and only for IPv4. It would also save rules that an
 * admin is only trying. So we change our own chain, in the kernel and in the saved rules.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostPaths } from '../src/host-paths.ts';
import { withLockFile } from '../src/locks/lock-file.ts';
import { PluginError } from '../src/smapi/errors.ts';
import { messageOf } from '../src/text/error-message.ts';
import {
  chain,
  corosyncPorts,
  dlmPort,
  type Family,
  filtersInput,
  formChange,
  formRules,
  joinRule,
  ownRules,
  type Peers,
  peersOf,
  withRules,
} from './firewall/rules.ts';
import { changeLoaded, readLoaded, readSaved, writeSaved } from './firewall/tables.ts';
import { hostFiles } from './host-files.ts';

export interface PortOptions {
  /** Whether joining hosts are admitted. By default, this stays as it is. */
  readonly isInviting?: boolean;
  /** Further addresses: those of hosts that are still leaving. */
  readonly leaving?: readonly string[];
}

const families: readonly Family[] = ['iptables', 'ip6tables'];
const lockTimeout = 60_000;

/** The hosts of the cluster that gfs2-sr has set up here; none without such a cluster. */
export function readPeers(): Peers {
  const text = existsSync(hostFiles.corosyncConf) ? readFileSync(hostFiles.corosyncConf, 'utf8') : '';
  return peersOf(text.startsWith('# Written by gfs2-sr') ? text : '');
}

/**
 * Admits the cluster's hosts, and no earlier ones. Changes nothing on a host without a firewall.
 *
 * @returns a sentence that says what is open; undefined without a firewall.
 * @throws PluginError `FirewallNotChanged`.
 */
export async function openPorts({ isInviting, leaving = [] }: PortOptions = {}): Promise<string | undefined> {
  const peers = (): Peers => {
    const { addresses, links } = readPeers();
    return { addresses: [...addresses, ...leaving], links };
  };
  if (!(await admit(peers, isInviting))) return undefined;
  const { addresses, links } = readPeers();
  const ports = `${corosyncPorts(links).replace(':', '-')}/udp and ${dlmPort}/sctp`;
  return `opened ${ports} in the firewall (chain ${chain}), only for ${addresses.join(', ')}`;
}

/** As {@link openPorts}, for callers that must continue. Reports a failure instead of throwing it. */
export async function tryOpenPorts(report: (line: string) => void, options?: PortOptions): Promise<void> {
  const said = await openPorts(options).catch((error: unknown) => `warning: ${messageOf(error)}`);
  if (said !== undefined) report(said);
}

/**
 * Removes all our rules.
 *
 * @throws PluginError `FirewallNotChanged`.
 */
export async function closePorts(): Promise<void> {
  await admit(() => peersOf(''), false);
}

/** Returns whether the firewall has rules of ours now. */
async function admit(peers: () => Peers, isInviting: boolean | undefined): Promise<boolean> {
  try {
    const found = await Promise.all(
      families.map(async (family) => [...(await readLoaded(family)), ...readSaved(family)]),
    );
    if (!found.flat().some(({ text }) => filtersInput(text) || hasChain(text))) return false;
    return await withLockFile(join(hostPaths.run, 'firewall.lock'), lockTimeout, 'the firewall', async () => {
      let isOpen = false;
      for (const family of families) {
        if (await replaceRules(family, formRules(peers(), family), isInviting)) isOpen = true;
      }
      return isOpen;
    });
  } catch (error) {
    throw new PluginError(
      'FirewallNotChanged',
      `The cluster's ports could not be changed in the firewall: ${messageOf(error).replace(/\.$/, '')}. Fix that, and run gfs2-sr pool enable or gfs2-sr cluster start.`,
      { cause: error },
    );
  }
}

async function replaceRules(
  family: Family,
  rules: readonly string[],
  isInviting: boolean | undefined,
): Promise<boolean> {
  const isSaved = readSaved(family).some(({ text }) => filtersInput(text));
  let isOpen = false;
  // The kernel comes first, also while the firewall is stopped. A saved rule that it refuses would fail the whole firewall at boot.
  for (const { name, text } of await readLoaded(family)) {
    const isNeeded = rules.length > 0 && (filtersInput(text) || (isSaved && name === family));
    if (!isNeeded && !hasChain(text)) continue;
    await changeLoaded(name, (now) => {
      const joining = (isInviting ?? ownRules(now).includes(joinRule)) ? [joinRule] : [];
      return formChange(now, isNeeded ? [...rules, ...joining] : []);
    });
    isOpen ||= isNeeded;
  }
  for (const { name, text } of readSaved(family)) {
    const edited = withRules(text, isOpen && filtersInput(text) ? rules : []);
    if (edited !== text) writeSaved({ name, text: edited });
  }
  return isOpen;
}

function hasChain(text: string): boolean {
  return withRules(text, []) !== text;
}
