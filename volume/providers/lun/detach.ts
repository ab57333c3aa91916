/** SR.detach of an SR on a LUN. */
import { waitsFor } from '../../../src/call/deadline.ts';
import { parseScsiId } from '../../../src/scsi-id.ts';
import { isKind, PluginError } from '../../../src/smapi/errors.ts';
import type { AttachedSr } from '../../attached/attached.ts';
import { listBareVolumes } from '../../catalog/volumes.ts';
import { volumesInUse } from '../../images/in-use.ts';
import { changeCatalog, readCatalog } from '../../store/catalog.ts';
import type { LunUse } from '../driver/transport.ts';
import { attempt, disconnectLun } from './connect.ts';
import { stopAt } from './fault-points.ts';
import { explainWait, isWithdrawn } from './gfs2-state.ts';
import { requireUsable } from './health.ts';
import { plugTimeout, withLunLock } from './lun-lock.ts';
import { findLunUse, forgetLunUse } from './lun-use.ts';
import { describeThisHost, deviceSize, enter, leave } from './membership.ts';
import { unmountSr } from './mount.ts';
import { findMount, mountPath } from './mounts.ts';
import { noteSpace } from './space.ts';
import { loadTransport, transportOf } from './transports.ts';
import { activeImages, mounterOf } from './users.ts';

/** Milliseconds for unmounting and logging out. */
const limit = 240_000;

/** Unmounts an SR on this host and disconnects its LUN. May be repeated after any interruption. */
export async function detachSr(sr: AttachedSr): Promise<void> {
  const use = await lunOf(sr);
  const detach = async (): Promise<void> => {
    const mount = findMount(sr.path);
    if (mount?.type === 'gfs2') {
      await refuseWhileRunning(sr, 'the SR is detached');
      await requireUsable(sr.path, use, 'detached');
      await depart(sr, use, mount.source);
    }
    await unmountAndRelease(use);
  };
  await withLunLock(use.scsiId, detach, plugTimeout);
}

/** Unmounts the SR, and disconnects its LUN. */
export async function unmountAndRelease(use: LunUse): Promise<void> {
  waitsFor(`the SR ${use.uuid} to be unmounted and logged out`, limit);
  const mounter = mounterOf(mountPath(use.uuid));
  if (mounter !== undefined) {
    throw new PluginError(
      'MountWaits',
      `The kernel is still mounting or unmounting the SR ${use.uuid} (process ${mounter}): ${(await explainWait(use.lockTable)) ?? 'the reason is unknown'}. Detach it after that, or reset this host.`,
    );
  }
  await unmountSr(use.uuid);
  stopAt('detach.unmounted');
  await disconnectLun(use);
  stopAt('detach.released');
  forgetLunUse(use.uuid);
}

/** The LUN of an attached SR. Without a record, the device-config tells what it can. */
export async function lunOf({ uuid, provider, configuration }: AttachedSr): Promise<LunUse> {
  const noted = findLunUse(uuid);
  if (noted !== undefined) return noted;
  const typed = configuration.ScsiId ?? configuration.SCSIid ?? '';
  const scsiId = typed === '' ? '' : parseScsiId(typed);
  const { guessReach } = await loadTransport(provider);
  return { uuid, purpose: 'attach', scsiId, lockTable: '', ...guessReach(configuration) };
}

/**
 * Fails while disks of the SR run on this host. Does not open their images, because that would disturb other
 * hosts.
 *
 * @throws PluginError `VolumeInUse`.
 */
export async function refuseWhileRunning(sr: AttachedSr, refused: string): Promise<void> {
  const images = activeImages(sr.path);
  if (images.length === 0) return;
  const use = await lunOf(sr);
  const blind = isWithdrawn(use.lockTable) === true;
  const running = blind
    ? []
    : await readCatalog(
        sr,
        ({ database }) => listBareVolumes(database).filter(({ image }) => images.includes(image.uuid)),
        { evenDestroying: true },
      );
  if (running.length > 0) throw volumesInUse(running, refused);
  throw new PluginError(
    'VolumeInUse',
    `Images of the SR are disks of this host (${images.slice(0, 3).join(', ')}). Shut down their VMs, or unplug the disks (xe vbd-unplug), before ${refused}.`,
  );
}

/**
 * Removes this host from the SR's catalog, unmounts, and adds the host again if that fails. The host can also
 * leave if the catalog is not writable.
 */
async function depart(sr: AttachedSr, use: LunUse, device: string): Promise<void> {
  const { totalSpace, freeSpace } = sizesOf(sr.uuid);
  stopAt('detach.noted');
  await attempt(`the SR ${sr.uuid} was not told that this host leaves`, () =>
    changeCatalog(sr, (catalog) => leave(catalog, device, { totalSpace, freeSpace }), {
      evenDestroying: true,
      evenOutdated: true,
    }),
  );
  stopAt('detach.unregistered');
  waitsFor(`the SR ${sr.uuid} to be unmounted`, limit);
  try {
    await unmountSr(sr.uuid);
  } catch (error) {
    if (!isKind(error, 'SRInUse')) throw error;
    await attempt(`the SR ${sr.uuid} was not told that this host stays`, async () => {
      const { requireCluster } = await import('../../../cluster/index.ts');
      const { hostName } = await transportOf(use);
      const self = describeThisHost(await requireCluster(), deviceSize(device), hostName());
      await changeCatalog(sr, (catalog) => enter(catalog, device, self), {
        evenDestroying: true,
        evenOutdated: true,
      });
    });
    // A disk may have started in the meantime.
    await refuseWhileRunning(sr, 'the SR is detached');
    throw error;
  }
}

function sizesOf(uuid: string): { readonly totalSpace: bigint; readonly freeSpace: bigint } {
  const { free, total } = noteSpace(uuid);
  return { totalSpace: total, freeSpace: free };
}
