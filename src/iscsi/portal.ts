import { isIPv4, isIPv6 } from 'node:net';
import { PluginError } from '../smapi/errors.ts';
import { nameCharacter } from '../typed-text.ts';

/** The TCP port of iSCSI (RFC 7143). */
export const iscsiPort = 3260;

/** The address and port of an iSCSI target. */
export interface Portal {
  /** An IPv4 address, an IPv6 address without brackets (`%scope` allowed), or a host name. */
  readonly host: string;
  readonly port: number;
}

/** A portal with its group number, as open-iscsi writes it: `10.0.0.1:3260,1`. */
const grouped = /(?<=^|[\s,;])((?:\[[^\s,;[\]]*\]|[^\s,;:[\]]+):\d+),\d+(?=[\s,;]|$)/g;

/**
 * Parses a list of portals that are separated by commas, semicolons or blanks: `10.0.0.1`, `10.0.0.1:3261`, `[2001:db8::1]:3261`,
 * `2001:db8::1`, `[fe80::1%eth1]`, `storage.example.com:3260`, or the form of open-iscsi and SR.probe, `10.0.0.1:3260,1`.
 *
 * IPv6 with a port needs brackets. Without brackets, the whole text is the address. Empty items and duplicates are ignored.
 *
 * @param defaultPort the port of portals that name none.
 * @throws PluginError `InvalidPortal` with the number of the item and an example. It does not quote the item, because that may be a secret.
 */
export function parsePortals(list: string, defaultPort = iscsiPort): readonly Portal[] {
  const portals = withoutGroups(list)
    .split(/[,;]/)
    .flatMap(splitAtBlanks)
    .filter((item) => item !== '')
    .map((item, index, { length }) =>
      parsePortal(item, defaultPort, length === 1 ? 'The portal' : `The portal ${index + 1} of ${length}`),
    );
  return [...new Map(portals.map((portal) => [formatPortal(portal), portal])).values()];
}

/** Removes group numbers, because they are not needed to connect. */
function withoutGroups(text: string): string {
  return text.replaceAll(grouped, '$1');
}

/** Splits a list of addresses at blanks. Keeps other text together, so that an error describes all of it. */
function splitAtBlanks(item: string): readonly string[] {
  const parts = item.trim().split(/\s+/);
  return parts.every((part) => /[.:]/.test(part)) ? parts : [item.trim()];
}

/**
 * Parses one portal as {@link parsePortals} does.
 *
 * @param what names the portal in the message.
 */
export function parsePortal(text: string, defaultPort = iscsiPort, what = 'The portal'): Portal {
  const given = text.trim().replace(/^iscsi:\/\/([^/]*)\/?$/i, '$1');
  if (given.includes('://')) throw invalid(what, 'it is a URL');
  // Without a colon, such a name can be that of a host: eui.example.com.
  if (/^(?:iqn|eui|naa)\.[^:]*:(?![\d,]+$)/i.test(given)) throw invalid(what, 'it is the name of a target');
  const address = withoutGroups(given);
  const bracketed = /^\[([^\]]*)\](?::(.*))?$/.exec(address);
  if (bracketed !== null) {
    const host = bracketed[1] ?? '';
    if (!isIPv6(host)) throw invalid(what, 'there is no IPv6 address between its brackets');
    return portal(what, host, bracketed[2], defaultPort);
  }
  if (looksLikeIPv6(address) && isIPv6(address)) return { host: normalised(address), port: defaultPort };
  const colons = address.split(':').length - 1;
  if (colons > 1)
    throw invalid(what, 'it is no IPv6 address, and an IPv6 address with a port needs brackets');
  const [host = '', port] = colons === 1 ? address.split(':') : [address];
  if (!isIPv4(host)) checkHostName(host, what);
  return portal(what, host, port, defaultPort);
}

function checkHostName(host: string, what: string): void {
  if (host === '') throw invalid(what, 'it has no address');
  if (/^\d+$/.test(host))
    throw invalid(what, 'it is only a number; a port stands behind the address and a colon');
  if (/^[0-9.]+$/.test(host)) {
    const octal = /(?:^|\.)0\d/.test(host);
    throw invalid(what, `its IPv4 address ${octal ? 'has a number that begins with 0' : 'is invalid'}`);
  }
  const wrong = /[^A-Za-z0-9_.-]/u.exec(host);
  if (wrong !== null) throw invalid(what, `it has ${nameCharacter(host, wrong.index)}`);
  if (!/^[A-Za-z0-9_](?:.{0,252}[A-Za-z0-9_.])?$/.test(host)) {
    throw invalid(what, 'it is neither an address nor a host name');
  }
}

function portal(what: string, host: string, port: string | undefined, defaultPort: number): Portal {
  return { host: normalised(host), port: port === undefined ? defaultPort : parsePort(port, what) };
}

/** A fast check before Node's own test for IPv6, because the first call of that takes 5 ms. */
function looksLikeIPv6(text: string): boolean {
  return text.includes(':');
}

/** Converts an address to one spelling, so that duplicates are found. */
function normalised(host: string): string {
  // /etc/hosts does not know names with a dot at the end.
  if (!looksLikeIPv6(host)) return host.toLowerCase().replace(/\.$/, '');
  const [address = '', scope] = host.split('%');
  const canonical = new URL(`http://[${address}]`).hostname.slice(1, -1);
  return scope === undefined ? canonical : `${canonical}%${scope}`;
}

/**
 * Parses a TCP port.
 *
 * @param what names the portal in the message, such as `The portal`.
 * @throws PluginError `InvalidPortal` if it is not a number from 1 to 65535.
 */
export function parsePort(text: string, what: string): number {
  const port = /^[0-9]{1,5}$/.test(text) ? Number(text) : 0;
  if (port < 1 || port > 65535) throw invalid(what, 'its port is not a number from 1 to 65535');
  return port;
}

/** Formats a portal as `10.0.0.1:3260` or `[2001:db8::1]:3260`. */
export function formatPortal({ host, port }: Portal): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Formats a list for {@link parsePortals}. Omits the usual port. */
export function formatPortals(portals: readonly Portal[], usualPort = iscsiPort): string {
  const texts = portals.map((portal) => (portal.port === usualPort ? portal.host : formatPortal(portal)));
  return [...new Set(texts)].join(',');
}

/**
 * Whether a portal has an IPv6 link-local address without a scope. A host does not know the network of such an address, so a connection can
 * only hang or fail.
 */
export function isUnscopedLinkLocal({ host }: Portal): boolean {
  return /^fe[89ab][0-9a-f]:/i.test(host) && !host.includes('%');
}

function invalid(what: string, why: string): PluginError {
  return new PluginError(
    'InvalidPortal',
    `${what} cannot be used: ${why}. Write for instance 10.0.0.1, 10.0.0.1:3260 or [2001:db8::1]:3260.`,
  );
}
