/**
 * Parses the device-config of an SR. Errors never quote an invalid value, because it may be a secret under the wrong key.
 */

import {
  fastFormat,
  formatDriver,
  type ImageFormat,
  imageFormats,
  isImageFormat,
} from '../../formats/index.ts';
import type { Chap } from '../../src/iscsi/chap.ts';
import { formatPortals, iscsiPort, type Portal, parsePort, parsePortals } from '../../src/iscsi/portal.ts';
import { parseTargetNames } from '../../src/iscsi/target-name.ts';
import { parseScsiId } from '../../src/scsi-id.ts';
import { PluginError } from '../../src/smapi/errors.ts';

/** An SR on a LUN of an iSCSI target. */
export interface IscsiConfig {
  readonly provider: 'iscsi';
  /** At least one. */
  readonly portals: readonly Portal[];
  /** Names of targets, as the admin wrote them. */
  readonly iqns: readonly string[];
  /** The LUN's SCSI id, as udev forms it. */
  readonly scsiId?: string;
  /** By which this host authenticates to the target. */
  readonly chap?: Chap;
  /** By which the target authenticates to this host. */
  readonly mutualChap?: Chap;
}

/** An SR on a LUN that all hosts already see, over any transport. */
export interface HbaConfig {
  readonly provider: 'hba';
  /** The LUN's SCSI id, as udev forms it. */
  readonly scsiId?: string;
}

/** An SR in a directory of this host, for demonstration and development. */
export interface PathConfig {
  readonly provider: 'path';
  /** The absolute path of the directory. */
  readonly path: string;
}

/** A parsed device-config. */
export type DeviceConfig = IscsiConfig | HbaConfig | PathConfig;

/** The names of keys in sm's iSCSI drivers, and those of this plugin. */
export const aliases = { target: 'ips', targetIQN: 'iqns', SCSIid: 'ScsiId' } as const;

type Configuration = Readonly<Record<string, string>>;

/** No array has more. Requests to this many at once still work. */
const maxPortals = 64;
const maxTargets = 256;
/** Characters of a value. The longest valid list of targets has half as many. */
const maxLength = 131_072;

/** Drivers of sm that an admin may write here by mistake. */
const otherProviders = ['nfs', 'smb', 'lvm', 'lvmoiscsi', 'lvmohba', 'ext', 'file', 'fcoe', 'gfs2', 'iso'];

/** A key with two names. */
export type AliasedKey = 'ips' | 'iqns' | 'ScsiId';

/**
 * Reads a device-config.
 *
 * Ignores unknown keys and empty values.
 *
 * @throws PluginError `InvalidConfiguration` or `InvalidPortal` with the key and valid values.
 */
export function parseDeviceConfig(configuration: Configuration): DeviceConfig {
  const provider = given(configuration, 'provider')?.trim().toLowerCase() ?? 'iscsi';
  if (provider === 'iscsi') return parseIscsi(configuration);
  if (provider === 'hba') return { provider, ...parseLunId(configuration) };
  if (provider === 'path') return parsePath(configuration);
  const is = otherProviders.includes(provider) ? `is "${provider}"` : 'is unknown';
  throw invalid(
    `provider ${is}; write iscsi, hba for a LUN that all hosts see already, or path for a directory of this host`,
  );
}

/** The format of new images if the device-config names none. */
const defaultImageFormat: ImageFormat = 'qcow2';

/**
 * Whether new volumes are fast disks.
 *
 * @throws PluginError `InvalidConfiguration`.
 */
export function parseIsFast(configuration: Configuration): boolean {
  const type = given(configuration, 'disk-type')?.trim().toLowerCase() ?? 'thin';
  if (type !== 'thin' && type !== 'fast') throw invalid('disk-type is unknown; write thin or fast');
  return type === 'fast';
}

/**
 * Reads the format for new images: `image-format`, or the first one of `preferred-image-formats` that this host can create.
 *
 * @throws PluginError `InvalidConfiguration`.
 */
export function parseImageFormat(configuration: Configuration): ImageFormat {
  const name = given(configuration, 'image-format')?.trim().toLowerCase();
  if (parseIsFast(configuration)) {
    if (name === undefined || name === fastFormat) return fastFormat;
    throw invalid('fast disks are raw; leave out image-format or disk-type');
  }
  if (name === undefined) {
    const preferred = given(configuration, 'preferred-image-formats')?.toLowerCase().split(',') ?? [];
    const formats = new Set(preferred.map((each) => each.trim()).filter(isImageFormat));
    return (
      [...formats].find((format) => formatDriver(format).findMissingTool() === undefined) ??
      defaultImageFormat
    );
  }
  if (isImageFormat(name)) return name;
  throw invalid(`image-format is unknown; write ${imageFormats.join(' or ')}`);
}

/**
 * Adds values to a device-config. If a key has two names, the caller's names are used, because a client may know only these.
 */
export function extendDeviceConfig(
  configuration: Configuration,
  values: Readonly<Partial<Record<AliasedKey, string>>> & Configuration,
): Configuration {
  const usesAliases = Object.keys(aliases).some((alias) => alias in configuration);
  const extended: Record<string, string> = { ...configuration };
  for (const [key, value] of Object.entries(values)) {
    const alias = Object.entries(aliases).find(([, name]) => name === key)?.[0];
    if (alias === undefined) {
      extended[key] = value;
      continue;
    }
    const names = [alias, key].filter((name) => name in configuration);
    for (const name of names.length > 0 ? names : [usesAliases ? alias : key]) extended[name] = value;
  }
  return extended;
}

/**
 * Makes the device-config by which all hosts find a LUN. It uses plain spellings, because hosts with earlier versions do not know others.
 *
 * @param iqns the targets that have the LUN, in the spelling of the array.
 */
export function plainDeviceConfig(
  configuration: Configuration,
  { portals, scsiId }: Pick<IscsiConfig, 'portals'> & { readonly scsiId: string },
  iqns: readonly string[],
): Configuration {
  const ips = formatPortals(portals, readPort(configuration));
  const provider = 'provider' in configuration ? { provider: 'iscsi' } : {};
  return extendDeviceConfig(configuration, { ...provider, ips, iqns: iqns.join(','), ScsiId: scsiId });
}

/** The SCSI id of a device-config, as it is written there. */
export function writtenScsiId(configuration: Configuration): string | undefined {
  return given(configuration, 'ScsiId')?.trim();
}

function parsePath(configuration: Configuration): PathConfig {
  const path = given(configuration, 'path');
  if (path === undefined || !path.startsWith('/') || path.includes('\0')) {
    throw invalid('path must be the absolute path of a directory, such as /srv/sr');
  }
  return { provider: 'path', path };
}

function parseIscsi(configuration: Configuration): IscsiConfig {
  const portals = parsePortals(given(configuration, 'ips') ?? '', readPort(configuration));
  if (portals.length === 0) {
    throw invalid('ips is missing; write the address of an iSCSI portal there, such as 10.0.0.1');
  }
  if (portals.length > maxPortals) {
    throw invalid(`ips names ${portals.length} portals, more than ${maxPortals}; give fewer`);
  }
  const iqns = parseTargetNames(given(configuration, 'iqns') ?? '', 'iqns');
  if (iqns.length > maxTargets) {
    throw invalid(`iqns names ${iqns.length} targets, more than ${maxTargets}; give fewer`);
  }
  const chap = parseChap(configuration, 'chapuser', 'chappassword');
  const mutualChap = parseChap(configuration, 'incoming_chapuser', 'incoming_chappassword');
  if (mutualChap !== undefined && chap === undefined) {
    throw invalid('incoming_chapuser needs chapuser and chappassword too: mutual CHAP has both directions');
  }
  if (mutualChap !== undefined && mutualChap.secret === chap?.secret) {
    throw invalid(
      'chappassword and incoming_chappassword are the same; CHAP forbids one secret for both directions, so set another one on the target',
    );
  }
  return {
    provider: 'iscsi',
    portals,
    iqns,
    ...parseLunId(configuration),
    ...(chap === undefined ? {} : { chap }),
    ...(mutualChap === undefined ? {} : { mutualChap }),
  };
}

function parseLunId(configuration: Configuration): { readonly scsiId?: string } {
  const scsiId = given(configuration, 'ScsiId');
  return scsiId === undefined ? {} : { scsiId: parseScsiId(scsiId, 'ScsiId') };
}

/** Reads the port for portals that name none. */
function readPort(configuration: Configuration): number {
  const port = given(configuration, 'port')?.trim();
  if (port === undefined) return iscsiPort;
  return parsePort(port, /^\d{1,5}$/.test(port) ? `port=${port}` : 'The value of port');
}

function parseChap(configuration: Configuration, userKey: string, secretKey: string): Chap | undefined {
  const user = withoutMarks(given(configuration, userKey));
  const secret = withoutMarks(given(configuration, secretKey));
  if (user === undefined && secret === undefined) return undefined;
  if (user === undefined) throw invalid(`${secretKey} is given without ${userKey}; give both, or none`);
  if (secret === undefined) throw invalid(`${userKey} is given without ${secretKey}; give both, or none`);
  for (const [key, value] of [
    [userKey, user],
    [secretKey, secret],
  ] as const) {
    if (Buffer.byteLength(value) > 255 || value.includes('\0')) {
      throw invalid(
        `${key} must have at most 255 bytes and no NUL (targets usually want 12 to 16 characters)`,
      );
    }
  }
  return { user, secret };
}

/** Removes the byte order mark and the line break that an editor or echo adds to a value in a file. No name or secret has them. */
function withoutMarks(value: string | undefined): string | undefined {
  return value?.replace(/^\ufeff/, '').replace(/\r?\n$/, '');
}

/** Reads the value of a key under any of its names. Undefined if it is empty. */
function given(configuration: Configuration, key: string): string | undefined {
  const names = [key, ...Object.entries(aliases).flatMap(([alias, name]) => (name === key ? [alias] : []))];
  const values = new Map(
    names.flatMap((name) => {
      const value = Object.hasOwn(configuration, name) ? configuration[name] : undefined;
      if (value !== undefined && value.length > maxLength) {
        throw invalid(`${name} has more than ${maxLength} characters`);
      }
      return value === undefined || value.trim() === '' ? [] : [[name, value] as const];
    }),
  );
  const [first, second] = [...values.values()];
  if (second !== undefined && first !== second) {
    throw invalid(`${names.join(' and ')} are two names for one thing but differ; give one of them`);
  }
  return first;
}

function invalid(what: string): PluginError {
  return new PluginError('InvalidConfiguration', `The device-config cannot be used: ${what}.`);
}
