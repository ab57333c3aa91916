/**
 * Finds paused disks whose guests are being shut down. blkback waits for their requests in dom0's only xenwatch thread, and no VM of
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
  const backEnds = listBackEnds();
  const waiting = disks.flatMap((disk) => {
    const folder = `${hostPaths.sys}/class/block/${disk.guestDevice}`;
    if (!/[1-9]/.test(readText(`${folder}/inflight`) ?? '')) return [];
    const device = readText(`${folder}/dev`);
    return [{ disk, names: backEnds.filter((each) => each.device === device).map(({ name }) => name) }];
  });
  const online = await listOnline(waiting.flatMap(({ names }) => names));
  if (online === undefined) return [];
  // The kernel can remove the files of a back end before it waits. But other users of a device have no back end either.
  const isBlocked = waiting.some(({ names }) => names.length === 0) && isXenwatchBlocked();
  return waiting
    .filter(({ names }) => (names.length === 0 ? isBlocked : !names.some((name) => online.includes(name))))
    .map(({ disk }) => disk);
}

function isXenwatchBlocked(): boolean {
  return listProcesses().some(
    (pid) => readText(`/proc/${pid}/comm`) === 'xenwatch' && processState(pid) === 'D',
  );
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
