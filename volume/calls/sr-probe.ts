import type { Handler } from '../../src/smapi/interface.ts';
import { concealSecrets, revealSecrets } from '../config/secrets.ts';
import { checkTypedConfig, correctKeys } from '../config/typed-config.ts';
import { loadProvider } from '../providers/index.ts';

/**
 * SR.probe: lists the SRs and the places for new SRs that match a device-config. If the device-config is incomplete,
 * it lists the choices for the next key. It changes nothing.
 *
 * @throws as the provider's probe.
 */
export const probe: Handler<'SR.probe'> = async (parameters) => {
  // A client may repeat a device-config from an earlier result, which names an SR. xapi rejects results without an SR
  // if they have this key.
  const { sr_uuid: _, ...given } = parameters.configuration;
  const configuration = await revealSecrets(correctKeys(given));
  const provider = await loadProvider(checkTypedConfig(configuration).provider);
  const rows = await provider.probe(configuration);
  return rows.map((row) => ({ ...row, configuration: concealSecrets(row.configuration) }));
};
