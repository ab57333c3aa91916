/**
 * Keeps unregistered paths out of a LUN's multipath map. multipathd uses a path as soon as it answers, the array refuses its
 * writes, and gfs2 withdraws.
 *
 * multipathd could register paths itself (`reservation_key`), but it would also register a host that is being fenced.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { attempt } from '../../scsi/disks/host-command.ts';
import { mapOver } from '../../scsi/disks/multipath.ts';
import { spreadWriteCache } from '../../scsi/disks/write-cache.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { log } from '../../src/posix/log.ts';
import { listFolder } from '../../src/proc.ts';

/** Milliseconds for one command of multipathd. */
const timeout = 15_000;

export interface AdmittedPath {
  /** Such as `sdb`. */
  readonly disk: string;
  readonly isRegistered: boolean;
}

/** Has a file for each disk that was removed from the map, so that a restarted monitor adds these disks again, and no others. */
const folderOf = (scsiId: string): string => `${hostPaths.run}/removed-paths/${encodeURIComponent(scsiId)}`;

export async function admitPaths(scsiId: string, paths: readonly AdmittedPath[]): Promise<void> {
  await changeMap(scsiId, paths);
  await spreadWriteCache(paths.filter(({ isRegistered }) => isRegistered).map(({ disk }) => disk));
}

/** Adds the removed paths that are registered now. Then removes unregistered ones, unless no other path would be left. */
async function changeMap(scsiId: string, paths: readonly AdmittedPath[]): Promise<void> {
  const folder = folderOf(scsiId);
  for (const disk of listFolder(folder)) {
    const path = paths.find((each) => each.disk === disk);
    if (path?.isRegistered === false) continue;
    if (path !== undefined && !isInMap(path)) await change('add', disk);
    if (path === undefined || isInMap(path)) rmSync(`${folder}/${disk}`, { force: true });
  }
  const unregistered = paths.filter((path) => !path.isRegistered && isInMap(path));
  if (unregistered.length === 0 || !paths.some((path) => path.isRegistered && isInMap(path))) return;
  makeHostFolder(folder);
  for (const { disk } of unregistered) {
    writeFileSync(`${folder}/${disk}`, '');
    log('warning', `multipathd does not use ${disk} until that path is registered on the LUN ${scsiId}`);
    await change('del', disk);
  }
}

/** Adds all removed paths again, when this host has left the LUN. */
export async function restorePaths(scsiId: string, disks: readonly string[]): Promise<void> {
  await changeMap(
    scsiId,
    disks.map((disk) => ({ disk, isRegistered: true })),
  );
  rmSync(folderOf(scsiId), { recursive: true, force: true });
}

function isInMap({ disk }: AdmittedPath): boolean {
  return mapOver(disk) !== undefined;
}

/** The map tells whether this has worked. The monitor's next check repeats it otherwise. */
async function change(verb: 'add' | 'del', disk: string): Promise<void> {
  await attempt('multipathd', [verb, 'path', disk], { timeout });
}
