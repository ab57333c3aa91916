/**
 * Refuses device-configs with keys or values that would have no effect, because a user has probably mistyped them. SR.attach does not call
 * this: earlier versions ignored such keys, so xapi may have stored them.
 */

import { iscsiPort, type Portal } from '../../src/iscsi/portal.ts';
import { nearest } from '../../src/nearest.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { describeCharacter } from '../../src/typed-text.ts';
import { type DeviceConfig, parseDeviceConfig, withoutMarks } from './device-config.ts';
import { deviceConfigHelp } from './device-config-help.ts';
import { secretReferences } from './secrets.ts';

type Configuration = Readonly<Record<string, string>>;

const known = Object.keys(deviceConfigHelp);

/** Keys that clients add to each device-config. This plugin ignores them. */
const keysOfClients = [
  // xapi adds it for plugins of SMAPIv1. A copied PBD can have it.
  'SRmaster',
  // sm stores the portals of an iSCSI SR in its PBD. A probe of this plugin finds them itself.
  'multihomelist',
];

/** Keys that select the SR. An empty value there is a mistake, such as an unset shell variable. */
const decisive = [
  'provider',
  'ips',
  'port',
  'iqns',
  'ScsiId',
  'target',
  'targetIQN',
  'SCSIid',
  'path',
  'image-format',
];

const chap = ['chapuser', 'chappassword', 'incoming_chapuser', 'incoming_chappassword'];

/** Keys with free text. Text from a web page or a word processor may have invisible characters. */
const copied = [...chap, 'path'];
const invisible = /[\p{Cc}\u00a0\u00ad\u200b\u2060\ufeff]/u;

/** Keys that only other providers use. */
const foreign = {
  iscsi: ['path'],
  hba: ['ips', 'port', 'iqns', 'target', 'targetIQN', 'path'],
  path: ['ips', 'port', 'iqns', 'ScsiId', 'target', 'targetIQN', 'SCSIid'],
} as const;

/**
 * Makes sure that each key and value of a typed device-config has an effect.
 *
 * @returns the parsed device-config.
 * @throws PluginError `InvalidConfiguration` with the key, and a similar one if it is unknown; as parseDeviceConfig.
 */
export function checkTypedConfig(configuration: Configuration): DeviceConfig {
  const [stranger] = unknownKeys(configuration);
  if (stranger !== undefined) throw invalid(`it has no key ${quote(stranger)}; ${suggest(stranger)}`);
  const config = parseDeviceConfig(configuration);
  const empty = decisive.find((key) => configuration[key]?.trim() === '');
  if (empty !== undefined) throw invalid(`${empty} is empty; give a value, or leave ${empty} out`);
  const { force, path = '' } = configuration;
  if (path !== path.trim()) throw invalid('path begins or ends with a blank');
  for (const key of copied) {
    const [found] = invisible.exec(withoutMarks(configuration[key]) ?? '') ?? [];
    // The message omits the position, because that would reveal the length of a secret.
    if (found !== undefined)
      throw invalid(`${key} has ${describeCharacter(found)}; type it instead of pasting it`);
  }
  if (force !== undefined && !['true', 'false'].includes(force)) throw invalid('force must be true or false');
  // Clients send empty CHAP keys if the user has typed none. Released versions accept CHAP keys with provider=path.
  const strayChap = config.provider === 'hba' ? chap.find((key) => configuration[key]) : undefined;
  const stray = foreign[config.provider].find((key) => key in configuration) ?? strayChap;
  if (stray !== undefined)
    throw invalid(`${stray} means nothing with provider=${config.provider}; leave one of them out`);
  if (config.provider === 'iscsi') checkPort(configuration, config.portals);
  return config;
}

/** Lists the keys that neither this plugin nor any client uses. */
export function unknownKeys(configuration: Configuration): readonly string[] {
  const taken = [...known, ...secretReferences, ...keysOfClients];
  return Object.keys(configuration).filter((key) => !taken.includes(key));
}

function suggest(key: string): string {
  const meant = nearest(key.replace(/-filename$/, ''), known);
  return meant === undefined ? `there are ${known.join(', ')}` : `write ${meant} if you mean that`;
}

/** Refuses a port that no portal uses. Accepts the usual port, because clients always send it. */
function checkPort({ port }: Configuration, portals: readonly Portal[]): void {
  if (port === undefined || Number(port) === iscsiPort) return;
  if (portals.some((portal) => portal.port === Number(port))) return;
  throw invalid(
    `port=${Number(port)} has no effect, because each portal in ips names another port; leave it out`,
  );
}

/** Shortens a key, because it may be a secret in the wrong place. */
function quote(key: string): string {
  return JSON.stringify(key.length > 40 ? `${key.slice(0, 40)}…` : key);
}

function invalid(what: string): PluginError {
  return new PluginError('InvalidConfiguration', `The device-config cannot be used: ${what}.`);
}
