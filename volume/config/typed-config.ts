/**
 * Reads the keys of a device-config that a user has typed. Released versions took any key, and scripts send the keys of
 * sm's drivers, so an unknown key is no error. But a misspelled key must not silently give another SR than the user wants.
 */

import { nearest } from '../../src/nearest.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { aliases, type DeviceConfig, parseDeviceConfig } from './device-config.ts';
import { deviceConfigHelp } from './device-config-help.ts';
import { secretReferences } from './secrets.ts';

type Configuration = Readonly<Record<string, string>>;

const known = [...Object.keys(deviceConfigHelp), ...secretReferences];

/** Keys that xapi, sm or their clients add to the device-config of an iSCSI SR. This plugin needs none of them. */
const keysOfClients = [
  'SRmaster',
  'LUNid',
  'allocation',
  'device',
  'force_tapdisk',
  'localIQN',
  'multiSession',
  'multihomed',
  'multihomelist',
  'multipathhandle',
  'multipathing',
  'targetlist',
  'usediscoverynumber',
];

/** A guess must not allow to overwrite data, or choose an SR. */
const neverGuessed = ['force', 'sr_uuid'];

/** No user types more keys, and each guess takes time. */
const maxGuesses = 100;

/** Keys of the provider iscsi. With provider=hba they show that the user expects a login. */
const loginKeys = [
  ...['ips', 'port', 'iqns', 'target', 'targetIQN'],
  ...['chapuser', 'chappassword', 'incoming_chapuser', 'incoming_chappassword'],
];

/**
 * Corrects misspelled keys, such as `image_format` or `iqn`, unless the right key has a value. Logs each correction, and
 * each unknown key. SR.attach does not call this, because a stored key that had no effect must not get one.
 */
export function correctKeys(configuration: Configuration): Configuration {
  const corrected = new Map(Object.entries(configuration));
  for (const key of unknownKeys(configuration).slice(0, maxGuesses)) {
    const meant = nearest(key, known, key.length < 8 ? 1 : 2);
    const value = configuration[key] ?? '';
    if (meant === undefined || neverGuessed.includes(meant) || value.trim() === '') continue;
    if (namesOf(meant).some((name) => corrected.get(name)?.trim())) continue;
    log('warning', `the key ${quote(key)} of the device-config is read as ${meant}`);
    corrected.delete(key);
    corrected.set(meant, value);
  }
  const result = Object.fromEntries(corrected);
  logUnknownKeys(result);
  return result;
}

/**
 * Checks a typed device-config.
 *
 * @returns the parsed device-config.
 * @throws PluginError `InvalidConfiguration`; as parseDeviceConfig.
 */
export function checkTypedConfig(configuration: Configuration): DeviceConfig {
  const config = parseDeviceConfig(configuration);
  const stray = config.provider === 'hba' ? loginKeys.find((key) => configuration[key]?.trim()) : undefined;
  if (stray === undefined) return config;
  throw new PluginError(
    'InvalidConfiguration',
    `The device-config cannot be used: ${stray} means nothing with provider=hba; leave one of them out.`,
  );
}

/** Logs the keys that neither this plugin nor any client uses. */
export function logUnknownKeys(configuration: Configuration): void {
  const keys = unknownKeys(configuration).slice(0, 10).map(quote);
  if (keys.length > 0) log('warning', `unknown keys of the device-config are ignored: ${keys.join(', ')}`);
}

function unknownKeys(configuration: Configuration): readonly string[] {
  return Object.keys(configuration).filter((key) => !known.includes(key) && !keysOfClients.includes(key));
}

function namesOf(key: string): readonly string[] {
  return Object.entries(aliases).find((names) => names.includes(key)) ?? [key];
}

/** Shortens a key, because it may be a secret in the wrong place. */
function quote(key: string): string {
  return JSON.stringify(key.length > 40 ? `${key.slice(0, 40)}…` : key);
}
