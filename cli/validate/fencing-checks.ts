/** Tries what the hosts of an SR need from their array: one LUN for all, registrations, and fences. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  askKeys,
  askPersistence,
  askReservation,
  isUnsupported,
} from '../../cluster/reservations/commands.ts';
import {
  findRegistered,
  type LunPath,
  preempt,
  registerAll,
  reserve,
} from '../../cluster/reservations/index.ts';
import { hostBeside } from '../../cluster/reservations/keys.ts';
import { failed, orPassed, passed, type Verdict, warning } from './result.ts';
import type { TestArea } from './test-area.ts';
import type { TestedPath, Tester } from './tester.ts';

const powerFencing = 'Update the firmware of the array, or use power fencing (docs/cluster.md).';

const hostsOf = (paths: readonly TestedPath[]): readonly Tester[] => [
  ...new Set(paths.map(({ host }) => host)),
];
const pathsOf = (paths: readonly TestedPath[], of: Tester): readonly TestedPath[] =>
  paths.filter(({ host }) => host === of);
const bare = (paths: readonly TestedPath[]): readonly LunPath[] => paths.map(({ path }) => path);
const names = (paths: readonly TestedPath[]): string => paths.map(({ name }) => name).join(', ');

/** Has a verdict only if the LUN belongs to others. */
export async function findStrangers({ host, path }: TestedPath): Promise<readonly Verdict[]> {
  const found = [...new Set(await askKeys(path))];
  if (found.every((key) => hostBeside(host.key, key) !== undefined)) return [];
  return [
    failed(
      `Hosts of another cluster are registered on the LUN (${found.join(', ')}).`,
      'Choose another LUN, or clear its reservations on the array.',
    ),
  ];
}

/** Has no verdict without iSCSI, because only iSCSI has connections. */
export async function checkReconnect(host: Tester): Promise<readonly Verdict[]> {
  const isKept = await host.reconnect();
  if (isKept === undefined) return [];
  return [
    isKept
      ? passed('A registration outlives a lost connection.')
      : failed(
          'After a lost connection, the array does not know the registration of its path. So guests would get I/O errors after each outage of a path.',
          powerFencing,
        ),
  ];
}

/** Registers every path, and removes what a validation has left whose host died. */
export async function checkRegistrations(paths: readonly TestedPath[]): Promise<readonly Verdict[]> {
  const [first] = paths as [TestedPath];
  const found = new Set(await askKeys(first.path));
  await registerHosts(paths);
  for (const key of found) {
    if (!paths.some(({ host }) => host.key === key))
      await preempt(bare(pathsOf(paths, first.host)), first.host.key, key);
  }
  const missing = await listUnregistered(paths);
  if (missing.length > 0)
    return [failed(`The array does not keep the registration of ${names(missing)}.`, powerFencing)];
  const count = (await askKeys(first.path)).length;
  return [
    passed(
      `All ${paths.length} paths are registered${count < paths.length ? `, in ${count} registrations` : ''}.`,
    ),
    (await askPersistence(first.path))
      ? passed('The array promises to keep registrations through a power loss (APTPL).')
      : warning(
          'The array forgets registrations at a restart (no APTPL). So the locks of a lost host are free only after up to 155 s.',
          'Switch that on at the array.',
        ),
  ];
}

async function registerHosts(paths: readonly TestedPath[]): Promise<void> {
  for (const host of hostsOf(paths)) await registerAll(bare(pathsOf(paths, host)), host.key);
}

async function listUnregistered(paths: readonly TestedPath[]): Promise<readonly TestedPath[]> {
  const missing: TestedPath[] = [];
  for (const each of paths)
    if ((await findRegistered([each.path], each.host.key)).length === 0) missing.push(each);
  return missing;
}

/** Each path writes a block. All paths of its host and of the next host read it. */
export async function checkSharedData(area: TestArea): Promise<readonly Verdict[]> {
  const hosts = hostsOf(area.paths);
  for (const writer of area.paths) {
    const bytes = await area.write(writer);
    if (bytes === undefined)
      return [failed(`The array refuses a write of ${writer.name}, which is registered.`, powerFencing)];
    const next = hosts[(hosts.indexOf(writer.host) + 1) % hosts.length];
    for (const reader of area.paths.filter(({ host }) => host === writer.host || host === next)) {
      if ((await area.read(writer, reader)).equals(bytes)) continue;
      return [
        failed(
          `${reader.name} does not read what ${writer.name} has written. Two LUNs have one SCSI id, or the controllers do not share their cache.`,
          'Map one LUN to all hosts, and give each LUN its own serial number.',
        ),
      ];
    }
  }
  return [passed('Every path reads what the other paths and another host have written.')];
}

/** Each host fences the next one. */
export async function checkFences(paths: readonly TestedPath[], area: TestArea): Promise<readonly Verdict[]> {
  const hosts = hostsOf(paths);
  if (hosts.length === 1)
    return [
      warning(
        'No fence was tried, because the cluster has one host.',
        'Repeat this on an empty LUN when a second host has joined.',
      ),
    ];
  let aborts = true;
  const observed = (path: LunPath): LunPath => ({
    ...{ name: path.name, isInUse: path.isInUse },
    async command(block, transfer) {
      const answer = await path.command(block, transfer);
      // PERSISTENT RESERVE OUT with PREEMPT AND ABORT.
      if (block[0] === 0x5f && block[1] === 5 && isUnsupported(answer.sense)) aborts = false;
      return answer;
    },
  });
  for (const [index, fencer] of hosts.entries()) {
    const victim = hosts[(index + 1) % hosts.length] as Tester;
    const own = bare(pathsOf(paths, fencer));
    try {
      // The reservation must outlive the fence of its holder. The first victim gets it.
      await reserve(bare(pathsOf(paths, victim)), victim.key);
      await preempt(own.map(observed), fencer.key, victim.key);
      const problem = await findLeak(area, fencer, victim);
      if (problem !== undefined) return [failed(problem, powerFencing)];
    } finally {
      await registerHosts(pathsOf(paths, victim));
    }
  }
  const standby = paths.filter(({ isStandby }) => isStandby);
  return [
    passed('Each host has fenced another one. The array then refused the writes of that host on every path.'),
    ...(aborts
      ? []
      : [
          warning(
            'The array lacks PREEMPT AND ABORT. A write that waits in its queue can land after a fence.',
            powerFencing,
          ),
        ]),
    ...(standby.length === 0
      ? []
      : [
          warning(
            `No write was tried on standby paths: ${names(standby)}.`,
            'Repeat this after a failover of the array.',
          ),
        ]),
  ];
}

async function findLeak(area: TestArea, fencer: Tester, victim: Tester): Promise<string | undefined> {
  const fence = `${fencer.name} has fenced ${victim.name}`;
  for (const each of pathsOf(area.paths, victim)) {
    const before = await area.read(each);
    if ((await area.write(each)) !== undefined || !(await area.read(each)).equals(before))
      return `The array accepts a fence, and does not enforce it. After ${fence}, it took a write of ${each.name}. A lost host could destroy the SR.`;
  }
  for (const each of area.paths.filter(({ host }) => host !== victim)) {
    if ((await area.write(each)) === undefined) return `After ${fence}, the array also refused ${each.name}.`;
  }
  return undefined;
}

/** Milliseconds between two writes of a path, and for which an SR's hosts wait for their array. */
const [pause, longestOutage] = [500, 100_000];

/** Writes by every path until a signal, while the admin pulls cables or fails a controller over. */
export async function checkFailover(
  paths: readonly TestedPath[],
  area: TestArea,
  over: AbortSignal,
): Promise<readonly Verdict[]> {
  const [first] = paths as [TestedPath];
  await reserve(bare(pathsOf(paths, first.host)), first.host.key);
  const [lost, refused, down] = [new Set<TestedPath>(), new Set<TestedPath>(), new Set<TestedPath>()];
  const began = performance.now();
  const gaps = new Map(hostsOf(paths).map((host) => [host, { last: began, longest: 0 }]));
  const follow = async (each: TestedPath): Promise<void> => {
    const gap = gaps.get(each.host) as { last: number; longest: number };
    do {
      const outcome = await area.write(each).catch(() => 'silent' as const);
      gap.longest = Math.max(gap.longest, performance.now() - gap.last);
      if (outcome === 'silent') for (const set of [lost, down]) set.add(each);
      else down.delete(each);
      if (outcome === undefined) refused.add(each);
      else if (outcome !== 'silent') gap.last = performance.now();
      await sleep(pause);
    } while (!over.aborted);
  };
  await Promise.all(area.paths.map(follow));
  if (down.size > 0)
    return [
      failed(
        `These paths have not come back: ${names([...down])}.`,
        'Restore the cables and the controller before the time is over.',
      ),
    ];
  const hasForgotten =
    refused.size > 0 ||
    (await askReservation(first.path)) === undefined ||
    (await listUnregistered(paths)).length > 0;
  await registerHosts(paths);
  if (lost.size === 0 && !hasForgotten)
    return [warning('No path was lost, so no failover was seen.', 'Pull a cable for at least 20 s.')];
  const longest = Math.max(...[...gaps.values()].map((gap) => gap.longest));
  const outage = `A host could not write for ${Math.ceil(longest / 1000)} s at most.`;
  return orPassed(
    [
      ...(longest < longestOutage
        ? []
        : [failed(outage, 'Give each host paths over two switches, to two controllers.')]),
      ...(hasForgotten
        ? [
            warning(
              'The array has lost registrations meanwhile. Hosts suspend their writes then, and register again.',
              'Make the controllers share their reservations.',
            ),
          ]
        : []),
    ],
    `These paths were lost, and came back with their registrations: ${names([...lost])}. ${outage}`,
  );
}
