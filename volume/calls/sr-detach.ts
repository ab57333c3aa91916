import type { Handler } from '../../src/smapi/interface.ts';
import { type AttachedSr, findAttached } from '../attached/attached.ts';
import { forgetAttached } from '../attached/record.ts';
import { removeUnusedCopies } from '../config/boot-secrets.ts';
import { loadProvider, loadProviders } from '../providers/index.ts';

/** Finds an SR that a dead call mounted on this host, but did not record as attached. */
async function findHalfAttached(uuid: string): Promise<AttachedSr | undefined> {
  const providers = await loadProviders();
  return providers.map((provider) => provider.findHalfAttached?.(uuid)).find((found) => found !== undefined);
}

/**
 * SR.detach: detaches an SR from this host. Succeeds if it is not attached.
 *
 * @throws PluginError `VolumeInUse` while a disk of the SR runs here, `LockTimeout`, `SRInUse`,
 * `SRUnavailable`, `UnmountWaits`.
 */
export const detach: Handler<'SR.detach'> = async ({ sr }) => {
  const attached = findAttached(sr) ?? (await findHalfAttached(sr.toLowerCase()));
  if (attached === undefined) return;
  const { withoutBackgroundTasks } = await import('../tasks/background.ts');
  await withoutBackgroundTasks(attached.uuid, async () => {
    await (await loadProvider(attached.provider)).detach(attached);
    removeUnusedCopies();
    forgetAttached(attached.uuid);
  });
};
