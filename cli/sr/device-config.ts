/** Finds the device-config of an SR that need not be attached. */
import { revealSecrets } from '../../volume/config/secrets.ts';
import { correctKeys } from '../../volume/config/typed-config.ts';
import type { Configuration } from '../../volume/providers/driver/index.ts';
import { withPoolSrs } from '../../volume/xapi/pool-luns.ts';
import { UsageError } from '../command/index.ts';
import type { Terminal } from '../text/terminal.ts';
import { chooseSr } from './find.ts';

/** Keys of a device-config with secret values. Other processes can read arguments, so these values must not be there. */
const secrets = ['chappassword', 'incoming_chappassword'];
/** Milliseconds for xapi. */
const limit = 30_000;

/** Reads the name of an SR of the pool, or a device-config. */
export async function findDeviceConfig(
  words: readonly string[],
  readInput: Terminal['readInput'],
): Promise<Configuration> {
  const [first, ...others] = words;
  if (first === undefined) throw new UsageError('an SR must be named, or a device-config');
  // A device-config has at least two keys, and the name of an SR may have any character.
  return others.length === 0
    ? await askDeviceConfig(first)
    : (await readDeviceConfig(words, readInput)).configuration;
}

/**
 * Reads words of the form KEY=VALUE, and the secrets from standard input.
 *
 * @returns the device-config without its secrets, and with them.
 */
export async function readDeviceConfig(
  words: readonly string[],
  readInput: Terminal['readInput'],
): Promise<{ readonly open: Configuration; readonly configuration: Configuration }> {
  const open = correctKeys(readPairs(words));
  if (secrets.some((key) => key in open)) {
    throw new UsageError('a password must come on standard input, where no other process sees it');
  }
  const secret = 'chapuser' in open ? readPairs((await readInput()).split(/\r?\n/).filter(Boolean)) : {};
  return { open, configuration: correctKeys({ ...open, ...secret }) };
}

function readPairs(words: readonly string[]): Configuration {
  const pairs = new Map<string, string>();
  for (const word of words) {
    const [, key, value] = /^(?:device-config:)?([\w-]+)=(.*)$/s.exec(word) ?? [];
    // The message does not repeat the word, because it may be a secret.
    if (key === undefined || value === undefined) throw new UsageError('each word must be KEY=VALUE');
    pairs.set(key, value);
  }
  return Object.fromEntries(pairs);
}

/** Asks xapi for the device-config of an SR, by its name, its uuid or the beginning of that. */
async function askDeviceConfig(named: string): Promise<Configuration> {
  const srs = await withPoolSrs(limit, (all) => all.filter(({ type }) => type === 'gfs2'));
  if (srs === undefined)
    throw new Error('xapi is not running on this host. Give the device-config of the SR as KEY=VALUE.');
  const sr = chooseSr(srs, named);
  const [configuration] = sr?.deviceConfigs ?? [];
  if (sr === undefined || configuration === undefined) {
    const known = srs.flatMap(({ name, uuid, deviceConfigs }) =>
      deviceConfigs.length > 0 ? [`"${name}" (${uuid})`] : [],
    );
    throw new Error(
      `xapi has no PBD of an SR ${JSON.stringify(named)}. It has PBDs of: ${known.join(', ') || 'no SR of the type gfs2'}`,
    );
  }
  return await revealSecrets({ ...configuration, sr_uuid: sr.uuid });
}
