import { isIPv6 } from 'node:net';
import { hasCommand } from '../../src/commands/find-command.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { type Location, takeFormat } from '../disks/location.ts';
import { parseServerUri, type ServerUri } from '../disks/server-uri.ts';
import { leaveShare, reachShare, type Share, shareFolder } from './share.ts';

/** An image in a share. */
export interface SharedImage {
  readonly share: Share;
  /** The path of the image below the share's folder, as names. */
  readonly names: readonly string[];
}

/** An image's URI, with the server's name or address (IPv6 without brackets) and its port. */
export interface SharedUri extends ServerUri {
  readonly host: string;
  readonly port?: string;
}

/** The rules for the file servers of one protocol. */
export interface FileServers extends Pick<Location, 'scheme' | 'title' | 'description'> {
  readonly type: Share['type'];
  /** A valid URI, for error messages. */
  readonly example: string;
  /** @throws PluginError `BadUri`. */
  imageOf(uri: SharedUri): SharedImage;
}

/** The location of images on file servers. */
export function shareLocation({ type, example, imageOf, ...what }: FileServers): Location {
  const find = (uri: string): SharedImage => {
    const parsed = parseServerUri(takeFormat(uri).uri, example);
    requireHostName(parsed.server);
    return imageOf({ ...parsed, ...splitServer(parsed.server) });
  };
  return {
    ...what,
    describeHost: () => [`mount.${type}: ${hasCommand(`mount.${type}`) ? 'available' : 'missing'}`],
    driverUri(given) {
      const { uri, format } = takeFormat(given);
      const { share, names } = find(given);
      const path = [...shareFolder(share).split('/'), ...names].map(encodeURIComponent).join('/');
      return `${format}+file://${path}?sharable=${parseServerUri(uri, example).sharable}`;
    },
    reach: async (uri) => await reachShare(find(uri).share),
    leave: async (uri) => await leaveShare(find(uri).share),
  };
}

/**
 * Accepts any name that a resolver may know, such as NetBIOS names with `$`. mount(8) would read a name that begins
 * with a hyphen as an option.
 */
function requireHostName(server: string): void {
  if (!/^-|[\s\p{C}/\\,]/u.test(server)) return;
  throw new PluginError(
    'BadUri',
    `The URI names the server ${JSON.stringify(server)}, which is no name of a host; give its name or address.`,
  );
}

/** An empty port is the usual one: `nas:/export` is how mount(8) writes a folder. */
function splitServer(server: string): Pick<SharedUri, 'host' | 'port'> {
  if (isIPv6(server)) return { host: server };
  const [, address, name, port = ''] = /^(?:\[([^\]]*)\]|([^:[\]]+))(?::([0-9]*))?$/.exec(server) ?? [];
  const host = address ?? name;
  if (host === undefined) {
    throw new PluginError(
      'BadUri',
      `The URI names the server ${JSON.stringify(server)}; write a name or an address, and a port only as a number, such as nas.example.com:2049.`,
    );
  }
  return { host, ...(port === '' ? {} : { port }) };
}
