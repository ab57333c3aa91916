/**
 * Finds disks with waiting requests whose guests are being shut down. blkback waits for their requests in dom0's only xenwatch thread, and no VM of
 * the host gets a device meanwhile.
 */
import { hostPaths } from '../../src/host-paths.ts';
import { listProcesses, processState, readText } from '../../src/proc.ts';
import { hasRequests, listBackEnds } from '../block-device/back-ends.ts';
import { readXenstore } from '../block-device/xenstore.ts';
import type { WrittenDisk } from './written-disks.ts';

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
function listAbandoned(disks: readonly WrittenDisk[]): readonly WrittenDisk[] {
  if (!isXenwatchBlocked()) return [];
  return listWaiting(disks).flatMap(({ disk, names }) => (names.length === 0 ? [disk] : []));
}

/** The disks whose devices have requests, with the names of their back ends. */
function listWaiting(
  disks: readonly WrittenDisk[],
): readonly { readonly disk: WrittenDisk; readonly names: readonly string[] }[] {
  const backEnds = listBackEnds();
  return disks.flatMap((disk) => {
    if (!hasRequests(disk.guestDevice)) return [];
    const device = readText(`${hostPaths.sys}/class/block/${disk.guestDevice}/dev`);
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
  const keys = names.map((name) => `/local/domain/0/backend/${name.replaceAll('-', '/')}/online`);
  const values = await readXenstore(keys).catch(() => undefined);
  return values && names.filter((_, index) => values[index] === '1');
}
