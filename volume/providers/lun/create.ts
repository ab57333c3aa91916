/** SR.create on a LUN. */
import { statfsSync } from 'node:fs';
import { isHeld } from '../../../scsi/disks/device-io.ts';
import { waitsFor } from '../../../src/call/deadline.ts';
import { Reverter } from '../../../src/call/reverter.ts';
import { log } from '../../../src/posix/log.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { NewSr } from '../../catalog/sr.ts';
import { filesystemName, splitLockTable, unfinishedFilesystem } from '../../layout/gfs2-superblock.ts';
import { labelOffset } from '../../layout/label.ts';
import { makeSr } from '../../store/make.ts';
import type { Configuration } from '../driver/index.ts';
import type { SeenLun, Transport } from '../driver/transport.ts';
import { admit } from './admission.ts';
import { type Claim, claimLun, requireStaleClaim } from './claim.ts';
import { attempt, connectLun } from './connect.ts';
import { changeLabel, changeSuperblock, readSrContent } from './device-label.ts';
import { stopAt } from './fault-points.ts';
import { withLunLock } from './lun-lock.ts';
import { clearTraces, discard, makeFilesystem } from './mkfs.ts';
import { mountSr, unmountSr } from './mount.ts';
import { findMount, mountPath } from './mounts.ts';
import { refuseLunOfOtherSr } from './other-srs.ts';
import { releaseStaleUses } from './stale-uses.ts';
import { transportFor } from './transports.ts';

/** Milliseconds for the whole call; more than the sum of its steps. */
const limit = 1_800_000;

/**
 * Creates an SR on a LUN. The SR exists once its final label is written. A call that fails reverts
 * everything.
 *
 * @returns the device-config that attaches the SR.
 */
export async function createSr(configuration: Configuration, identity: NewSr): Promise<Configuration> {
  const transport = await transportFor(configuration);
  const scsiId = await transport.scsiIdOf(configuration);
  waitsFor('the LUN and its cluster', limit);
  await refuseLunOfOtherSr(scsiId, identity.uuid);
  const { requireCluster } = await import('../../../cluster/index.ts');
  const cluster = await requireCluster();
  return await withLunLock(scsiId, async () => {
    await releaseStaleUses(scsiId);
    // `force` counts for this call only, so the PBD must not keep it.
    const { force, ...rest } = configuration;
    const seen = await transport.inspect(rest);
    const admission = admit({
      uuid: identity.uuid,
      scsiId,
      cluster: cluster.name,
      force: force === 'true',
      content: seen.content,
      ...(seen.obstacle === undefined ? {} : { obstacle: seen.obstacle }),
      mountedOn: await hostsWithMount(seen, cluster.name),
    });
    if (admission !== 'there') {
      await refuseIfUsedHere(transport, scsiId);
      await make(seen, cluster.name, identity, admission === 'take-over');
    }
    // sm and its clients know only this spelling.
    return { ...seen.configuration, SCSIid: scsiId };
  });
}

async function hostsWithMount({ content }: SeenLun, cluster: string): Promise<readonly string[]> {
  if (content.kind === 'blank' || content.superblock === undefined) return [];
  const table = splitLockTable(content.superblock.lockTable);
  if (table.cluster !== cluster || table.filesystem === '') return [];
  const { lockspaceMembers } = await import('../../../cluster/index.ts');
  return (await lockspaceMembers(table.filesystem)).map(({ name }) => name);
}

async function refuseIfUsedHere(transport: Transport, scsiId: string): Promise<void> {
  const device = await transport.findDevice(scsiId);
  if (device !== undefined && (await isHeld(device))) {
    throw new PluginError(
      'LunInUse',
      `No SR can be made on the LUN ${scsiId}: this host has mounted ${device} or uses it in another way. Stop that first.`,
    );
  }
}

async function make(seen: SeenLun, cluster: string, identity: NewSr, takesOver: boolean): Promise<void> {
  const { uuid } = identity;
  const { scsiId } = seen;
  const label = {
    ...identity,
    clusterName: cluster,
    scsiId,
    totalSpace: seen.size,
    freeSpace: 0n,
  };
  if (takesOver && seen.content.kind === 'unfinished')
    await requireStaleClaim(seen, seen.content.label?.claim);
  const claim = await claimLun(seen, label);
  await using claimed = new Reverter(`the claim on the LUN ${scsiId}`);
  claimed.add(() => claim.withdraw(takesOver));
  // The claim is withdrawn even if the LUN cannot be released.
  await using used = new Reverter(`the use of the LUN ${scsiId}`);
  stopAt('create.claimed');
  const lockTable = `${cluster}:${filesystemName(uuid)}`;
  const use = { uuid, purpose: 'create', scsiId, lockTable } as const;
  const connected = await connectLun(seen, use, (step) => stopAt(`create.${step}`));
  used.add(() => connected.undo());
  const { device, paths } = connected;
  await checkClaim(
    paths.map((path) => path.device),
    claim,
  );
  stopAt('create.checked');
  // The former content of the LUN is lost from here on.
  claimed.keep();
  claimed.add(() => claim.withdraw(true));
  await clearTraces(device, seen.size, labelOffset);
  await discard(device);
  stopAt('create.cleared');
  await checkClaim([device], claim);
  await makeFilesystem(device, { lockTable: `${cluster}:${unfinishedFilesystem}`, uuid, size: seen.size });
  stopAt('create.formatted');
  // mkfs.gfs2 has cleared the claim, so write it again before the filesystem gets its final name. The first
  // name marks the filesystem as unfinished.
  await changeLabel(device, (found) => {
    if (found !== undefined) claim.check(found);
    return claim.label;
  });
  stopAt('create.reclaimed');
  await changeSuperblock(device, 'lockTable', lockTable);
  stopAt('create.named');
  used.add(async () => {
    if (findMount(mountPath(uuid)) !== undefined) await unmountSr(uuid);
  });
  const path = await mountSr(device, uuid, lockTable);
  stopAt('create.mounted');
  await makeSr(path, identity);
  const { bavail, blocks, bsize } = statfsSync(path, { bigint: true });
  stopAt('create.made');
  await unmountSr(uuid);
  stopAt('create.unmounted');
  await claim.stop();
  await changeLabel(device, (found) => {
    claim.check(found);
    return { ...label, totalSpace: blocks * bsize, freeSpace: bavail * bsize };
  });
  claimed.keep();
  used.keep();
  stopAt('create.committed');
  // The SR exists now, so a failure from here on must not fail the call.
  await attempt(`the LUN ${scsiId} was not released`, () => connected.undo());
  stopAt('create.released');
  for (const warning of seen.warnings) log('warning', warning);
}

async function checkClaim(devices: readonly string[], claim: Claim): Promise<void> {
  for (const device of devices) {
    const content = await readSrContent(device);
    claim.check(content.kind === 'unfinished' ? content.label : undefined);
  }
}
