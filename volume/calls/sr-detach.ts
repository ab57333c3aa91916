import { isKind } from '../../src/smapi/errors.ts';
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
  const { stopBackgroundTasks } = await import('../tasks/background.ts');
  await stopBackgroundTasks(attached.uuid);
  const provider = await loadProvider(attached.provider);
  try {
    await provider.detach(attached);
  } catch (error) {
    if (!isKind(error, 'SRInUse')) throw error;
    // A timer may have started a task meanwhile. That task may have ended by now, so its absence proves nothing.
    await stopBackgroundTasks(attached.uuid);
    await provider.detach(attached);
  }
  removeUnusedCopies();
  forgetAttached(attached.uuid);
};
