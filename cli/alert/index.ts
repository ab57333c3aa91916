import { existsSync } from 'node:fs';
import { hostPaths } from '../../src/host-paths.ts';
import { hostUuid } from '../../src/host-uuid.ts';
import { withXenApi, type XenApi } from '../../src/xen-api.ts';
import { readFlags } from '../command/options.ts';
import { inspectHost } from '../overview/inspect-host.ts';
import { describeProblems } from '../problems/describe.ts';
import type { Problem } from '../problems/index.ts';
import type { Terminal } from '../text/terminal.ts';
import { type Noted, noteProblems, readNoted } from './noted.ts';

/** The problems that create a message: its name, and its priority from 1, the most urgent, to 5. */
const messages: Partial<Record<Problem['kind'], readonly [name: string, priority: number]>> = {
  'lost-disk': ['GFS2_DISK_LOST', 1],
  damage: ['GFS2_IMAGE_DAMAGED', 1],
  storage: ['GFS2_SR_UNUSABLE', 2],
  full: ['GFS2_SR_FULL', 2],
  cluster: ['GFS2_CLUSTER_INCOMPLETE', 2],
  ha: ['GFS2_HA_INCOMPLETE', 2],
  catalog: ['GFS2_SR_CATALOG', 3],
  'nearly-full': ['GFS2_SR_NEARLY_FULL', 3],
  coalescing: ['GFS2_COALESCING_FAILED', 3],
  paths: ['GFS2_PATHS_LOST', 3],
};
/** All hosts see these problems, so one message for the SR is enough. */
const srProblems: readonly Problem['kind'][] = ['full', 'nearly-full'];

/**
 * Milliseconds for xapi and for the cluster. This is long, because no user waits, and because a busy host
 * must not create a message.
 */
const limit = 30_000;
/** Milliseconds during which no other host repeats a message about an SR. */
const hour = 3_600_000;
/** Messages have no colours and no line width. */
const plain = { width: undefined, paint: (text: string) => text };

/**
 * `gfs2-sr alert`: creates one message for each problem, when it is found for the second time in a row. So a
 * boot or a short failure of a path creates no message.
 */
export async function alert(args: readonly string[], { print }: Terminal): Promise<void> {
  readFlags(args, []);
  if (!existsSync(hostPaths.xapi)) {
    print('This host has no xapi, so there are no clients for messages.');
    return;
  }
  const { problems, srs } = await inspectHost(limit);
  const before = readNoted();
  const now = new Map<string, Noted>();
  const failures: unknown[] = [];
  for (const problem of problems) {
    const { kind, sr = '', image } = problem;
    const message = messages[kind];
    const id = `${kind} ${sr}${image === undefined ? '' : ` ${image}`}`;
    if (message === undefined || now.has(id)) continue;
    now.set(id, before.get(id) ?? 'seen');
    if (before.get(id) !== 'seen') continue;
    const same = problems.filter(
      (other) => other.kind === kind && (other.sr ?? '') === sr && other.image === image,
    );
    const text = describeProblems(same, srs, plain).join(' ').replaceAll('!! ', '');
    try {
      await withXenApi(limit, (xapi) => tell(xapi, problem, message, text));
      print(text);
      now.set(id, 'told');
    } catch (error) {
      failures.push(error);
    }
  }
  noteProblems(now);
  if (failures.length > 0) throw failures[0];
}

async function tell(
  xapi: XenApi,
  { kind, sr }: Problem,
  [name, priority]: readonly [string, number],
  text: string,
): Promise<void> {
  if (sr === undefined || !srProblems.includes(kind)) {
    await xapi.call('message.create', name, priority, 'Host', hostUuid(), text);
    return;
  }
  const since = new Date(Date.now() - hour).toISOString().replace(/\.\d+/, '');
  const told = await xapi.call<Readonly<Record<string, { name: string }>>>('message.get', 'SR', sr, since);
  if (Object.values(told).some((message) => message.name === name)) return;
  await xapi.call('message.create', name, priority, 'SR', sr, text);
}
