import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Handler } from '../../src/smapi/interface.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { isUuid } from '../../src/uuid.ts';
import { findAttached } from '../attached/attached.ts';
import { recordAttached } from '../attached/record.ts';
import { parseDeviceConfig } from '../config/device-config.ts';
import { revealSecrets } from '../config/secrets.ts';
import { logUnknownKeys } from '../config/typed-config.ts';
import { loadProvider } from '../providers/index.ts';

/**
 * SR.attach: attaches an SR to this host. Its handle is its uuid. Safe to repeat. It needs only the kernel of the
 * host, because it runs at boot before xapi. CHAP secrets come from xapi, or at boot from their copies.
 *
 * @throws PluginError `InvalidConfiguration`, `InvalidPath`, `SRUnreachable`, `AttachedElsewhere`,
 * `SecretUnknown`, `NotSupported`.
 */
export const attach: Handler<'SR.attach'> = async (parameters) => {
  const isForBoot = parameters.dbg === 'static-vdis';
  const configuration = await revealSecrets(parameters.configuration, { isForBoot });
  const { provider } = parseDeviceConfig(configuration);
  logUnknownKeys(configuration);
  const loaded = await loadProvider(provider);
  const given = Object.hasOwn(configuration, 'sr_uuid') ? configuration.sr_uuid : undefined;
  if (given === undefined || !isUuid(given)) {
    throw new PluginError(
      'InvalidConfiguration',
      "The device-config cannot be used: sr_uuid must be the SR's uuid, as SR.create answers it and SR.probe shows it.",
    );
  }
  const sr = await loaded.attach(configuration, given.toLowerCase());
  const before = findAttached(sr.uuid);
  if (before !== undefined && before.path !== sr.path) {
    throw new PluginError(
      'AttachedElsewhere',
      `The SR ${sr.uuid} is already attached from ${before.path}; detach it before it is attached from ${sr.path}.`,
    );
  }
  recordAttached(sr);
  const { backUpAttached } = await import('../store/backup-due.ts');
  await backUpAttached(sr);
  if (!isForBoot) await tellSm();
  return sr.uuid;
};

/** A failure is only logged, because the SR works, and the next attach on any host repeats this. */
async function tellSm(): Promise<void> {
  const { announceLuns } = await import('../xapi/announce-luns.ts');
  await announceLuns().catch((error: unknown) => {
    log('warning', `sm was not told which LUNs the SRs use: ${messageOf(error)}`);
  });
}
