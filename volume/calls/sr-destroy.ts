import type { Handler } from '../../src/smapi/interface.ts';
import { type AttachedSr, findAttached, getAttached } from '../attached/attached.ts';
import { forgetAttached } from '../attached/record.ts';
import { isUnreachable } from '../catalog/errors.ts';
import { destroySharedSecrets, hasSecrets } from '../config/secrets.ts';
import { loadProvider } from '../providers/index.ts';

/**
 * SR.destroy: destroys an attached SR with its volumes, and detaches it. Other files in its directory stay. A
 * repeated call completes an interrupted one.
 *
 * @throws NamedError `Sr_not_attached`; PluginError `VolumeInUse`, `SRUnreachable`, `LockTimeout`.
 */
export const destroy: Handler<'SR.destroy'> = async ({ sr }) => {
  const attached = getAttached(sr);
  const { withoutBackgroundTasks } = await import('../tasks/background.ts');
  await withoutBackgroundTasks(attached.uuid, () => destroyAttached(attached));
};

async function destroyAttached(attached: AttachedSr): Promise<void> {
  const provider = await loadProvider(attached.provider);
  try {
    await provider.destroy(attached);
  } catch (error) {
    if (!isUnreachable(error)) throw error;
    // Another call may have destroyed the SR meanwhile, or may be completing that.
    const now = findAttached(attached.uuid);
    if (now !== undefined && now.vanishing !== true) throw error;
    if (now !== undefined) await provider.destroy(now);
  }
  if (hasSecrets(attached.configuration)) await destroySharedSecrets(attached.uuid);
  forgetAttached(attached.uuid);
}
