import { PluginError } from '../../src/smapi/errors.ts';
import { decodePath } from './file-uri.ts';

/** A disk on a server, as a URI names it. */
export interface ServerUri {
  /** The server as written in the URI, with its port if there is one: `[2001:db8::1]:3260`. */
  readonly server: string;
  /** The names behind the server, at least one. */
  readonly names: readonly string[];
  readonly sharable: boolean;
  /** The file with the name and password for the server. */
  readonly credentials?: string;
}

/**
 * Reads `<scheme>://<server>/<name>/...[?sharable=true][&credentials=<path>]`, all percent-encoded as UTF-8.
 *
 * @param example a valid URI, for the error message.
 * @throws PluginError `BadUri`.
 */
export function parseServerUri(uri: string, example: string): ServerUri {
  // The URI may contain a password, which must not get into a log.
  if (/^[^?]*@/.test(uri)) {
    throw new PluginError(
      'BadUri',
      'A URI has an "@", as for a name and a password. Put those into a file that only root can read, and give ?credentials=/path/of/file.',
    );
  }
  const bad = (why: string): PluginError =>
    new PluginError('BadUri', `The URI ${uri} ${why}; it must be like ${example}.`);
  const scheme = example.slice(0, example.indexOf(':'));
  const [, given, server, path, query = ''] =
    /^([^:]*):\/\/([^/?#]+)(\/[^?#]*)(?:\?([^#]*))?$/.exec(uri) ?? [];
  if (given?.toLowerCase() !== scheme || server === undefined || path === undefined) {
    throw bad('does not name a server and a disk there');
  }
  // The last value of a key counts, so a caller can append to a URI.
  const { sharable = 'false', credentials, ...others } = Object.fromEntries(new URLSearchParams(query));
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw bad(`has "${unknown}" in its query, which is unknown`);
  if (sharable !== 'true' && sharable !== 'false')
    throw bad('has a "sharable" that is neither true nor false');
  if (credentials?.startsWith('/') === false)
    throw bad('names its credentials by a path that is not absolute');
  return {
    server: decodeServer(server, bad),
    names: decodePath(path, bad).slice(1).split('/'),
    sharable: sharable === 'true',
    ...(credentials === undefined ? {} : { credentials }),
  };
}

function decodeServer(server: string, bad: (why: string) => PluginError): string {
  try {
    return decodeURIComponent(server);
  } catch {
    throw bad('has a "%" that is not followed by the hexadecimal digits of UTF-8');
  }
}
