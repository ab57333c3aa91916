import { PluginError } from '../../src/smapi/errors.ts';
import { describeCharacter } from '../../src/typed-text.ts';
import { isUuid } from '../../src/uuid.ts';
import { type DiskLimits, isLimit, limitKinds, toLimits } from './limits.ts';

/** A disk image in a file, as a URI names it. */
export interface FileUri {
  /** Absolute path of the image. */
  readonly path: string;
  /** Whether several hosts and guests may write at once. */
  readonly sharable: boolean;
  /** The uuid of the disk. It stays the same when the disk gets another image. */
  readonly disk?: string;
  /** The ID of a move that has not completed the disk yet. */
  readonly move?: string;
  /** The uuid that guests see, if the disk is the clone of a disk that resets at boot. */
  readonly identity?: string;
  readonly limits?: DiskLimits;
}

/**
 * Reads `<scheme>:///<absolute path, percent-encoded>[?sharable=true][&disk=<uuid>[&move=<move>][&identity=<uuid>][&requests=<n>][&bytes=<n>]]`.
 *
 * Each image has exactly one spelling, and an ambiguous URI is refused.
 *
 * @throws PluginError `BadUri`.
 */
export function parseFileUri(uri: string, scheme: string): FileUri {
  const bad = (why: string): PluginError =>
    new PluginError('BadUri', `The URI ${uri} ${why}; it must be like ${scheme}:///path/of/image.`);

  const given = /^([^:/?#]*):/.exec(uri)?.[1];
  if (given !== scheme) {
    throw bad(given === undefined ? 'has no scheme' : `has the scheme ${given}, which is not ${scheme}`);
  }
  const rest = uri.slice(scheme.length + 1);
  if (rest.includes('#')) throw bad('has a fragment');
  const [location = '', query, ...more] = rest.split('?');
  if (more.length > 0) throw bad('has more than one "?"');
  if (!location.startsWith('//')) throw bad('has no "//" behind its scheme');
  const path = location.slice(2);
  if (!path.startsWith('/'))
    throw bad('has a host name or a relative path, where only a path of this host may be');
  return { path: decodePath(path, bad), ...readQuery(query, bad) };
}

/** Decodes an absolute path. Refuses a second spelling of the same name. */
export function decodePath(encoded: string, bad: (why: string) => PluginError): string {
  const segments = encoded.slice(1).split('/');
  return `/${segments.map((segment) => decodeSegment(segment, bad)).join('/')}`;
}

function decodeSegment(segment: string, bad: (why: string) => PluginError): string {
  const unencoded = /[^A-Za-z0-9\-._~!$&'()*+,;=:@%]/u.exec(segment)?.[0];
  if (unencoded !== undefined) {
    throw bad(`has ${describeCharacter(unencoded)}, which must be percent-encoded as UTF-8`);
  }
  let name: string;
  try {
    name = decodeURIComponent(segment);
  } catch {
    throw bad('has a "%" that is not followed by the hexadecimal digits of UTF-8');
  }
  if (name.includes('\0')) throw bad('has a NUL character (%00)');
  if (name.includes('/')) throw bad('has an encoded "/" (%2F) inside a name');
  if (name === '' || name === '.' || name === '..') {
    throw bad('has an empty name, "." or ".." in its path');
  }
  return name;
}

function readQuery(query: string | undefined, bad: (why: string) => PluginError): Omit<FileUri, 'path'> {
  const [, sharable, disk, move, identity, requests, bytes] =
    /^(?:sharable=(true|false))?(?:(?:^|&)disk=([^&]*)(?:&move=([0-9a-f]+))?(?:&identity=([^&]*))?(?:&requests=(\d+))?(?:&bytes=(\d+))?)?$/.exec(
      query ?? '',
    ) ?? [];
  if (query !== undefined && sharable === undefined && disk === undefined) {
    throw bad(`has the query "${query}", where only sharable=true or false, and disk=UUID may be`);
  }
  if (disk === undefined) return { sharable: sharable === 'true' };
  if (!isUuid(disk)) throw bad(`names the disk "${disk}", which is no UUID`);
  if (identity !== undefined && !isUuid(identity))
    throw bad(`has the identity "${identity}", which is no UUID`);
  const given = { requests, bytes };
  const wrong = limitKinds.find((kind) => given[kind] !== undefined && !isLimit(kind, Number(given[kind])));
  if (wrong !== undefined)
    throw bad(`has a limit of ${given[wrong]} ${wrong} a second, which is too low or too high`);
  return {
    sharable: sharable === 'true',
    disk,
    ...(move === undefined ? {} : { move }),
    ...(identity === undefined ? {} : { identity }),
    ...((requests ?? bytes) === undefined ? {} : { limits: toLimits((kind) => Number(given[kind])) }),
  };
}
