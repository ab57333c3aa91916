/**
 * Finds disks with waiting requests whose guests are being shut down. blkback waits for their requests in dom0's only xenwatch thread, and no VM of
 * the host gets a device meanwhile.
 */
import { hostPaths } from '../../src/host-paths.ts';
import { listProcesses, processState, readText } from '../../src/proc.ts';
import { listBackEnds } from '../block-device/back-ends.ts';
import type { WrittenDisk } from './written-disks.ts';

/** Milliseconds for xenstore to answer. */
const timeout = 5_000;

/** Lists the disks whose devices have waiting requests, and a back end that closes. */
export async function listClosing(disks: readonly WrittenDisk[]): Promise<readonly WrittenDisk[]> {
  const waiting = listWaiting(disks);
  const online = await listOnline(waiting.flatMap(({ names }) => names));
  if (online === undefined) return [];
  const closing = waiting.filter(
    ({ names }) => names.length > 0 && !names.some((name) => online.includes(name)),
  );
  return [...closing.map(({ disk }) => disk), ...listAbandoned(disks)];
}

/**
 * Lists the disks whose requests block xenwatch, and have no guest to answer to. The kernel removes the files of a back end before it
 * waits, once the toolstack has removed the guest's end.
 */
export function listAbandoned(disks: readonly WrittenDisk[]): readonly WrittenDisk[] {
  if (!isXenwatchBlocked()) return [];
  return listWaiting(disks).flatMap(({ disk, names }) => (names.length === 0 ? [disk] : []));
}

/** The disks whose devices have requests, with the names of their back ends. */
function listWaiting(
  disks: readonly WrittenDisk[],
): readonly { readonly disk: WrittenDisk; readonly names: readonly string[] }[] {
  const backEnds = listBackEnds();
  return disks.flatMap((disk) => {
    const folder = `${hostPaths.sys}/class/block/${disk.guestDevice}`;
    if (!/[1-9]/.test(readText(`${folder}/inflight`) ?? '')) return [];
    const device = readText(`${folder}/dev`);
    return [{ disk, names: backEnds.filter((each) => each.device === device).map(({ name }) => name) }];
  });
}

/** That thread of the kernel lives as long as the host. */
let xenwatch: readonly number[] | undefined;

function isXenwatchBlocked(): boolean {
  xenwatch ??= listProcesses().filter((pid) => readText(`/proc/${pid}/comm`) === 'xenwatch');
  return xenwatch.some((pid) => processState(pid) === 'D');
}

/** Undefined if xenstore does not answer. */
async function listOnline(names: readonly string[]): Promise<readonly string[] | undefined> {
  const { run } = await import('../../src/commands/run.ts');
  const online: string[] = [];
  // xenstore-read stops at the first key that is missing.
  for (let next = 0; next < names.length; ) {
    const keys = names
      .slice(next)
      .map((name) => `/local/domain/0/backend/${name.replaceAll('-', '/')}/online`);
    const answer = await run('xenstore-read', keys, { timeout, expect: [0, 1] }).catch(() => undefined);
    if (answer === undefined || (answer.exitCode !== 0 && !answer.stderr.includes("couldn't read path")))
      return undefined;
    const values = answer.stdout === '' ? [] : answer.stdout.split('\n');
    online.push(...names.slice(next).filter((_, index) => values[index] === '1'));
    next += values.length + 1;
  }
  return online;
}
