/** Checks and repairs the filesystem of an SR, while no host can mount it. */
import { freemem } from 'node:os';
import { basename } from 'node:path';
import type { ClusterStatus } from '../../../cluster/index.ts';
import { learnWriteCache } from '../../../scsi/disks/write-cache.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import { blockedProtocol, splitLockTable } from '../../layout/gfs2-superblock.ts';
import { decodeLabel, labelLength, labelOffset } from '../../layout/label.ts';
import type { Configuration, Fsck, FsckOutput, FsckResult } from '../driver/index.ts';
import type { SeenLun } from '../driver/transport.ts';
import { type ConnectedLun, connectedDevice, connectLun } from './connect.ts';
import { type DamagedSr, identify } from './damaged-sr.ts';
import { changeLabel, changeSuperblock, readSrContent } from './device-label.ts';
import { stopAt } from './fault-points.ts';
import { withLunLock } from './lun-lock.ts';
import { requireWholeLun } from './lun-size.ts';
import { findLunUse } from './lun-use.ts';
import { requireMemory, runFsck } from './run-fsck.ts';
import { releaseStaleUses } from './stale-uses.ts';
import { transportFor } from './transports.ts';

interface Place extends DamagedSr {
  readonly seen: SeenLun;
  readonly cluster: ClusterStatus;
}

/** @throws PluginError `SRInUse` while hosts have the SR, or check it; the errors of {@link identify} and {@link runFsck}. */
export function fsckOf(configuration: Configuration): Fsck {
  return {
    check: (output) => withSr(configuration, (place) => check(place, output)),
    repair: (output) => withSr(configuration, (place) => repair(place, output)),
    setBlocked: (isBlocked) => withSr(configuration, (place) => setBlocked(place, isBlocked)),
  };
}

async function withSr<T>(configuration: Configuration, work: (place: Place) => Promise<T>): Promise<T> {
  const { inspect, scsiIdOf } = await transportFor(configuration);
  const scsiId = await scsiIdOf(configuration);
  const { requireCluster, takeTurnOnLun } = await import('../../../cluster/index.ts');
  const cluster = await requireCluster();
  await using _turn = await takeTurnOnLun(scsiId);
  return await withLunLock(scsiId, async () => {
    await releaseStaleUses(scsiId);
    const seen = await inspect(configuration);
    const labelState = decodeLabel(await seen.read(labelOffset, labelLength)).kind;
    const sr = identify({ ...seen, labelState }, cluster.name, configuration.sr_uuid?.toLowerCase());
    return await work({ ...sr, seen, cluster });
  });
}

async function check(place: Place, output: FsckOutput): ReturnType<Fsck['check']> {
  await refuseUsers(place);
  requireMemory(place.seen.size, BigInt(freemem()));
  await using lun = await connect(place);
  const result = await runFsck(lun.device, false, output);
  // A host that has mounted the filesystem meanwhile makes it look damaged.
  await refuseUsers(place);
  if (place.hasLostLabel) output.onLine('The label of the SR is lost. A repair writes it again.');
  return { result: place.hasLostLabel ? 'damaged' : result, isBlocked: place.isBlocked };
}

/** The SR stays blocked if this is stopped or fails, because its filesystem is then half repaired. */
async function repair(place: Place, output: FsckOutput): ReturnType<Fsck['repair']> {
  const { seen, label, hasLostLabel } = place;
  await refuseUsers(place);
  requireMemory(seen.size, BigInt(freemem()));
  await using lun = await connect(place);
  const device = await guard(place, lun);
  stopAt('fsck.connected');
  await block(place, device);
  stopAt('fsck.blocked');
  const found = await runFsck(device, true, output);
  // One repair can uncover the next damage.
  if (found === 'repaired') output.onLine('A second pass checks the repairs.');
  const isDamaged =
    found === 'damaged' || (found === 'repaired' && (await runFsck(device, false, output)) !== 'clean');
  stopAt('fsck.repaired');
  if (hasLostLabel) await changeLabel(device, () => label);
  stopAt('fsck.labelled');
  if (!isDamaged) await changeSuperblock(device, 'lockProtocol', 'lock_dlm');
  stopAt('fsck.unblocked');
  const result: FsckResult = isDamaged ? 'damaged' : hasLostLabel ? 'repaired' : found;
  return { result, configuration: { ...seen.configuration, sr_uuid: label.uuid } };
}

async function block(place: Place, device: string): Promise<void> {
  await changeSuperblock(device, 'lockProtocol', blockedProtocol);
  try {
    // A host that has read the superblock before shows itself within the time of this check.
    await refuseUsers(place);
  } catch (error) {
    if (!place.isBlocked) await changeSuperblock(device, 'lockProtocol', 'lock_dlm');
    throw error;
  }
}

async function setBlocked(place: Place, isBlocked: boolean): Promise<void> {
  const protocol = isBlocked ? blockedProtocol : 'lock_dlm';
  const use = findLunUse(place.label.uuid);
  if (use !== undefined) return await changeSuperblock(await connectedDevice(use), 'lockProtocol', protocol);
  await using lun = await connect(place);
  await changeSuperblock(await guard(place, lun), 'lockProtocol', protocol);
}

async function refuseUsers({ seen, label, lockTable, cluster }: Place): Promise<void> {
  const { listLunUsers } = await import('../../../cluster/index.ts');
  const others = await listLunUsers(cluster, {
    lockspace: splitLockTable(lockTable).filesystem,
    recorded: Object.keys(label.hosts ?? {}).map(Number),
    read: seen.read,
  });
  const isHere = findLunUse(label.uuid)?.purpose === 'attach';
  const names = [...(isHere ? ['this host'] : []), ...others];
  if (names.length === 0) return;
  throw new PluginError(
    'SRInUse',
    `The SR ${label.uuid} is attached on ${names.join(', ')}. Shut down its VMs, and unplug it on all hosts (xe pbd-unplug). If a host refuses that, run this command with --block, and reset that host.`,
  );
}

async function connect({ seen, label, lockTable }: Place): Promise<ConnectedLun & AsyncDisposable> {
  const use = { uuid: label.uuid, purpose: 'create', scsiId: seen.scsiId, lockTable } as const;
  await using undo = new AsyncDisposableStack();
  const lun = undo.adopt(await connectLun(seen, use, () => {}), (connected) => connected.undo());
  for (const { device } of lun.paths) {
    const content = await readSrContent(device);
    if (content.kind !== 'blank' && content.superblock?.uuid === label.uuid) continue;
    throw new PluginError(
      'SRMissing',
      `The SR ${label.uuid} is not on ${device}; see the paths of the LUN on the array.`,
    );
  }
  // fsck.gfs2 would take everything beyond the end of a smaller device for damage.
  await requireWholeLun({ ...use, ...seen.reach }, lun.device, label.totalSpace);
  undo.move();
  return { ...lun, [Symbol.asyncDispose]: lun.undo };
}

/** Fences lost hosts on the LUN, and lets other hosts fence this one. Returns the device to write to. */
async function guard({ seen }: Place, { device, paths }: ConnectedLun): Promise<string> {
  const { guardLun, guardedDevice } = await import('../../../cluster/index.ts');
  await guardLun(seen.scsiId);
  await learnWriteCache(paths.map((path) => basename(path.device)));
  return await guardedDevice(seen.scsiId, device);
}
