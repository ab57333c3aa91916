import { formatDriver } from '../../formats/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { Handler } from '../../src/smapi/interface.ts';
import { isUuid } from '../../src/uuid.ts';
import { parseImageFormat, parseIsFast } from '../config/device-config.ts';
import { concealSecrets, revealSecrets, shareSecrets } from '../config/secrets.ts';
import { checkText, textLimits } from '../config/text.ts';
import { checkTypedConfig, correctKeys } from '../config/typed-config.ts';
import { loadProvider } from '../providers/index.ts';

/**
 * SR.create: creates an empty SR and does not attach it. Returns its device-config with `sr_uuid`, because SR.attach
 * has no other parameter for the uuid. A repeated call for the same SR changes nothing.
 *
 * @throws PluginError `InvalidUuid`, `InvalidText`, `InvalidConfiguration`, `InvalidPath`, `NotEmpty`, `SRExists`,
 * `SecretUnknown`, `NotSupported`, `ToolMissing` if vhd-util is missing for vhd; NumberedError `NoSpace`.
 */
export const create: Handler<'SR.create'> = async ({ uuid, configuration: given, name, description }) => {
  if (!isUuid(uuid)) {
    throw new PluginError('InvalidUuid', `The SR's uuid ${JSON.stringify(uuid.slice(0, 100))} is no UUID.`);
  }
  checkText(name, "the SR's name", textLimits.name);
  checkText(description, "the SR's description", textLimits.description);
  const configuration = await revealSecrets(correctKeys(given));
  const provider = await loadProvider(checkTypedConfig(configuration).provider);
  const imageFormat = parseImageFormat(configuration);
  const missing = formatDriver(imageFormat).findMissingTool();
  if (missing !== undefined) throw missing;
  const identity = {
    uuid: uuid.toLowerCase(),
    name,
    description,
    imageFormat,
    isFast: parseIsFast(configuration),
  };
  const created = await provider.create(configuration, identity);
  return { ...concealSecrets(shareSecrets(created)), sr_uuid: identity.uuid };
};
