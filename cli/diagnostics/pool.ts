/** `gfs2-sr diagnostics --pool` */
import { hostname } from 'node:os';
import { callHost } from '../../cluster/pool/host-calls.ts';
import { readPool } from '../../cluster/pool/pool.ts';
import { reportHost } from '../../cluster/report/host-report.ts';
import { hostUuid } from '../../src/host-uuid.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { describeHost } from '../../volume/diagnostics/report.ts';
import { describeCluster } from '../cluster/status.ts';
import type { Terminal } from '../text/terminal.ts';
import { type Collected, describeClock, formTimeLine } from './time-line.ts';

/** Milliseconds for xapi, and for the report of a host. xapi itself tries for minutes to reach a host that is off. */
const [xapiTimeout, hostTimeout] = [20_000, 90_000];

/** Prints what it gets. Fails afterwards if a host is missing. */
export async function reportPool(terminal: Terminal): Promise<void> {
  // This host needs no xapi, because a member's xapi does not answer without its coordinator.
  const [own, others] = await Promise.all([collect(hostname(), () => reportHost(describeHost)), askOthers()]);
  const hosts = [own, ...others];
  const { fences, all } = formTimeLine(hosts);
  const lines = [
    'This report has names and addresses, and no secrets. Its times are in UTC.',
    ...['', '==== fences and resets ====', ...(fences.length > 0 ? fences : ['none in the time line'])],
    ...hosts.flatMap((host) => ['', `==== ${host.host} ====`, ...describe(host, terminal)]),
    ...['', '==== time line ====', ...all],
  ];
  for (const line of lines) terminal.print(line);
  const silent = hosts.filter(({ report }) => typeof report === 'string').map(({ host }) => host);
  if (silent.length > 0)
    throw new Error(`The report lacks ${silent.join(', ')}. Run this command there, too.`);
}

async function askOthers(): Promise<readonly Collected[]> {
  try {
    return await withXenApi(hostTimeout, async (xapi) => {
      const others = (await readPool(xapi.within(xapiTimeout))).hosts.filter(
        ({ uuid }) => uuid !== hostUuid(),
      );
      return await Promise.all(
        others.map((host) => collect(host.hostname, () => callHost(xapi, host, 'report'))),
      );
    });
  } catch (error) {
    return [{ host: 'the other hosts', report: messageOf(error), asked: [0, 0] }];
  }
}

async function collect(host: string, ask: () => Promise<Collected['report']>): Promise<Collected> {
  const sent = Date.now();
  return { host, report: await ask().catch(messageOf), asked: [sent, Date.now()] };
}

function describe({ report, asked }: Collected, terminal: Terminal): readonly string[] {
  if (typeof report === 'string') return [`not available: ${report}`];
  const { cluster, paths, installation, missing, clock } = report;
  return [
    ...describeClock(clock, asked),
    ...missing.map((part) => `not available: ${part}`),
    ...describeCluster(cluster, terminal),
    ...(cluster.ha === undefined ? [] : [`The coordinator is ${cluster.ha.coordinator ?? 'unknown'}.`]),
    ...['', '== paths and registrations ==', ...(paths.length > 0 ? paths : ['no LUN is guarded']), ''],
    ...installation.trimEnd().split('\n'),
  ];
}
