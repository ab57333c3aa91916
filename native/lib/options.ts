import { randomBytes } from 'node:crypto';
import { IscsiError, type IscsiStep } from './errors.ts';
import type { Portal } from './portal.ts';

/** A CHAP name and secret. Both are sent unchanged, in UTF-8. */
export interface Chap {
  readonly user: string;
  readonly secret: string;
}

/** Options of a login. */
export interface ConnectionOptions {
  readonly portal: Portal;
  /** The name of the initiator. Arrays grant access by it. At most 223 bytes (RFC 7143 section 4.2.7.1). */
  readonly initiatorName: string;
  /** Authenticates the initiator to the target. A target without authentication is accepted, too. */
  readonly chap?: Chap;
  /** Authenticates the target to the initiator. Needs `chap`, with another secret. */
  readonly mutualChap?: Chap;
  /** `offer` lets the target choose, and prefers `none`. `crc32c` fails if the target does not support it. */
  readonly headerDigest?: 'none' | 'crc32c' | 'offer';
  /** Milliseconds for the whole login, and for each command. Default: 10,000. */
  readonly timeout?: number;
  /** A value of `randomIsid`, to log in again as an earlier session. That ends the earlier one. Default: a new value. */
  readonly isid?: Uint8Array;
  /** Aborts all running calls, and closes the session. */
  readonly signal?: AbortSignal;
}

export const DEFAULT_TIMEOUT = 10_000;

/** libiscsi truncates names and secrets after 255 bytes. */
const MAX_CHAP_BYTES = 255;
const MAX_NAME_BYTES = 223;

/** The first byte of an ISID of type 10b. */
const RANDOM_ISID = 0x80;

const bytes = (text: string) => Buffer.from(text, 'utf8');

function checkChap(chap: Chap | undefined, whose: string): string | undefined {
  if (chap === undefined) return undefined;
  for (const [what, value] of [
    ['name', chap.user],
    ['secret', chap.secret],
  ] as const) {
    if (value === '') return `the CHAP ${what} of ${whose} is empty`;
    if (value.includes('\0')) return `the CHAP ${what} of ${whose} contains a zero byte`;
    const length = bytes(value).length;
    if (length > MAX_CHAP_BYTES) {
      return `the CHAP ${what} of ${whose} has ${length} bytes, more than ${MAX_CHAP_BYTES}`;
    }
  }
  return undefined;
}

function checkName(name: string, whose: string): string | undefined {
  if (name === '') return `${whose} is empty`;
  if (bytes(name).length > MAX_NAME_BYTES) return `${whose} is longer than ${MAX_NAME_BYTES} bytes`;
  // All visible characters are allowed, because real targets use names that the RFC forbids.
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
  if (/[\u0000-\u0020\u007f]/.test(name)) return `${whose} contains a blank or control character`;
  return undefined;
}

function problem(options: ConnectionOptions, target: string | undefined): string | undefined {
  const { portal, chap, mutualChap, isid, timeout = DEFAULT_TIMEOUT } = options;
  if (portal.host === '' || /[\s[\]\0]/.test(portal.host))
    return 'the host of the portal is empty or malformed';
  if (!Number.isInteger(portal.port) || portal.port < 1 || portal.port > 65535) {
    return `${portal.port} is no port between 1 and 65535`;
  }
  if (!(timeout > 0 && timeout <= 0x7fffffff)) return 'the timeout is not a positive number of milliseconds';
  if (isid !== undefined && (isid.length !== 6 || isid[0] !== RANDOM_ISID))
    return 'the ISID is not of the random format, so it could end a session of the kernel';
  if (mutualChap !== undefined && chap === undefined) {
    return 'mutual CHAP needs a CHAP name and secret of the initiator as well';
  }
  if (mutualChap !== undefined && mutualChap.secret === chap?.secret) {
    return 'mutual CHAP needs different secrets for the two directions (RFC 7143 section 9.2.1)';
  }
  return (
    checkName(options.initiatorName, 'the initiator name') ??
    (target === undefined ? undefined : checkName(target, 'the target name')) ??
    checkChap(chap, 'the initiator') ??
    checkChap(mutualChap, 'the target')
  );
}

/** Throws an IscsiError of the kind `invalid-argument` if the options are invalid. */
export function checkOptions(options: ConnectionOptions, step: IscsiStep, target?: string): void {
  const cause = problem(options, target);
  if (cause !== undefined) {
    throw new IscsiError('invalid-argument', { step, portal: options.portal, target }, cause);
  }
}

/**
 * Makes a random ISID (type 10b, RFC 7143 section 11.12.5). A login with the name and
 * ISID of another session would end that session. The sessions of the kernel have
 * ISIDs in the OUI format of open-iscsi (type 00b, 00:02:3d), so this package
 * never ends one of them.
 */
export function randomIsid(): Uint8Array {
  const isid = randomBytes(6);
  isid[0] = RANDOM_ISID;
  return isid;
}

// enum iscsi_header_digest
const DIGESTS = { none: 0, offer: 1, crc32c: 3 } as const;

/** The arguments of the native constructor, in its order. */
export function nativeArguments(options: ConnectionOptions, target: string | undefined) {
  const { chap, mutualChap, headerDigest = 'offer' } = options;
  return [
    bytes(options.initiatorName),
    bytes(target ?? ''),
    options.isid ?? randomIsid(),
    DIGESTS[headerDigest],
    bytes(chap?.user ?? ''),
    bytes(chap?.secret ?? ''),
    bytes(mutualChap?.user ?? ''),
    bytes(mutualChap?.secret ?? ''),
  ] as const;
}
