/** Checks whether other hosts can reach corosync and dlm, now or after gfs2-sr has opened their ports. */
import { existsSync, readFileSync } from 'node:fs';
import {
  chain,
  corosyncPort,
  dlmPort,
  type Family,
  familyOf,
  formRules,
  jump,
  ownRules,
  type Peers,
  peersOf,
  withRules,
} from '../../cluster/firewall/rules.ts';
import { readLoaded } from '../../cluster/firewall/tables.ts';
import { hostFiles } from '../../cluster/host-files.ts';
import { readPeers } from '../../cluster/ports.ts';
import { hasCommand } from '../../src/commands/find-command.ts';
import { listFolder, readText } from '../../src/proc.ts';
import { admits, type Packet, type Verdict } from './admits.ts';
import type { Check, Finding } from './findings.ts';

export const firewallChecks: readonly Check[] = [{ about: 'firewall', needed: true, run: firewall }];

/** The cluster of this host. Without one, it has no addresses and one network. */
interface Cluster extends Peers {
  /** Whether another tool has set it up. Then gfs2-sr opens no ports. */
  readonly isForeign: boolean;
}

async function firewall(): Promise<readonly Finding[]> {
  const cluster = readCluster();
  const packets: readonly Packet[] = [
    ...Array.from({ length: cluster.links }, (_, link) => ({
      protocol: 'udp' as const,
      port: corosyncPort + link,
    })),
    { protocol: 'sctp', port: dlmPort },
  ];
  const families = new Set<Family>(cluster.addresses.map(familyOf));
  if (families.size === 0) families.add('iptables');
  const rules = await Promise.all(
    [...families].map(async (family) => ({ family, texts: await readRules(family) })),
  );
  const hasNftables = await hasForeignRules();
  return packets.map((packet) => {
    const about = `port ${packet.port}/${packet.protocol}`;
    const results = rules.flatMap(({ family, texts }) =>
      texts.map((text) => judge(text, family, packet, cluster)),
    );
    const failure = results.find(({ state }) => state === 'failed');
    if (failure === undefined && hasNftables) {
      return {
        about,
        state: 'failed',
        found: 'cannot be found out: nftables has its own rules, which this check does not read',
        mend: `${openCommand(packet, 'iptables')}   # after you have checked nft list ruleset`,
      };
    }
    return { about, ...(failure ?? results.find(({ found }) => found !== open.found) ?? open) };
  });
}

const open = { state: 'fine', found: 'open' } as const;

/** Fails only if the port would stay closed with our rules, because `pool enable` refuses a host that fails. */
function judge(text: string, family: Family, packet: Packet, cluster: Cluster): Omit<Finding, 'about'> {
  const sources = cluster.addresses.filter((address) => familyOf(address) === family);
  const verdictOf = (rules: string): Verdict => {
    if (sources.length === 0) return admits(rules, packet);
    const verdicts = sources.map((source) => admits(rules, { ...packet, source }));
    return verdicts.includes('closed') ? 'closed' : verdicts.includes('unknown') ? 'unknown' : 'open';
  };
  if (verdictOf(text) === 'open') return open;
  if (!cluster.isForeign && sources.length === 0) {
    return { state: 'fine', found: 'gfs2-sr will open it for the hosts of the cluster' };
  }
  const verdict = verdictOf(cluster.isForeign ? text : withRules(text, formRules(cluster, family)));
  if (verdict === 'open') {
    return {
      state: 'warning',
      found: 'not open for all hosts of the cluster',
      mend: 'gfs2-sr pool enable   # without a pool: gfs2-sr cluster start',
    };
  }
  const found =
    verdict === 'closed'
      ? 'the firewall keeps other hosts out'
      : 'cannot be found out: the rules depend on more than the port and the other host';
  const mend = ownRules(text).includes(jump)
    ? `move the rule "-j ${chain}" before the other rules of ${family} -S INPUT`
    : `${openCommand(packet, family)}   # after you have checked ${family} -S`;
  return { state: 'failed', found, mend };
}

function readCluster(): Cluster {
  const own = readPeers();
  // Debian's corosync brings a corosync.conf, but no key.
  const isForeign =
    own.addresses.length === 0 && [hostFiles.corosyncKey, hostFiles.corosyncConf].every(existsSync);
  return { ...(isForeign ? peersOf(readFileSync(hostFiles.corosyncConf, 'utf8')) : own), isForeign };
}

async function readRules(family: Family): Promise<readonly string[]> {
  const tables = await readLoaded(family);
  const names = family === 'iptables' ? 'ip_tables_names' : 'ip6_tables_names';
  if (tables.length === 0 && (readText(`/proc/net/${names}`) ?? '') !== '') {
    throw new Error(`there are rules, and no ${family}-save to read them`);
  }
  return tables.map(({ text }) => text);
}

/** Whether nftables has its own rules that drop packets, in addition to those of iptables. */
async function hasForeignRules(): Promise<boolean> {
  if (!hasCommand('nft'))
    return listFolder('/sys/module/nf_tables').length > 0 && !hasCommand('iptables-save');
  const { run } = await import('../../src/commands/run.ts');
  const { stdout } = await run('nft', ['list', 'ruleset'], { timeout: 10_000 });
  const tables = stdout
    .split(/^(?=table )/m)
    .filter((table) => !/^table ip6? (filter|nat|mangle|raw|security) /.test(table));
  return tables.some((table) => /hook input/.test(table) && /\b(drop|reject)\b/.test(table));
}

function openCommand({ protocol, port }: Packet, family: Family): string {
  const plugin = '/etc/xapi.d/plugins/firewall-port';
  return family === 'iptables' && existsSync(plugin)
    ? `${plugin} open ${port} ${protocol}`
    : `${family} -I INPUT -p ${protocol} --dport ${port} -j ACCEPT   # and keep it, as your distribution does`;
}
