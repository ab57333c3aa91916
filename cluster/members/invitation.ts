/**
 * Makes and reads invitations. A host of the cluster makes an invitation, and an admin copies it to the new host. It has the key of the
 * connection between both (TLS-PSK, RFC 5489), so each host knows that the other one is the right one.
 */
import { randomBytes } from 'node:crypto';
import type { TLSSocketOptions } from 'node:tls';
import { PluginError } from '../../src/smapi/errors.ts';
import type { HostAddress } from './addresses.ts';
import type { MembersRecord } from './record.ts';

export { joinPort } from '../firewall/rules.ts';

/** The request of a joining host. */
export interface JoinRequest {
  readonly name: string;
  readonly addresses: readonly HostAddress[];
}

/** The answer to the joining host. */
export type JoinAnswer =
  | { readonly record: MembersRecord /** In base64. */; readonly key: string }
  | { readonly error: { readonly name: string; readonly message: string } };

/** The parts of an invitation: a public name for the connection, and its secret key. */
export interface Invitation {
  readonly identity: string;
  readonly secret: Buffer;
}

const identityBytes = 3;
const secretBytes = 18;

export function makeInvitation(): Invitation {
  return { identity: randomBytes(identityBytes).toString('hex'), secret: randomBytes(secretBytes) };
}

/** Converts an invitation to text: letters, digits, `-` and `_`. */
export function formInvitation({ identity, secret }: Invitation): string {
  return Buffer.concat([Buffer.from(identity, 'hex'), secret]).toString('base64url');
}

/** @throws PluginError `InvalidInvitation`. Its message never quotes the text, because that may be a secret. */
export function parseInvitation(text: string): Invitation {
  const bytes = Buffer.from(text.trim(), 'base64url');
  if (bytes.length !== identityBytes + secretBytes || bytes.toString('base64url') !== text.trim()) {
    throw new PluginError(
      'InvalidInvitation',
      'Standard input has no valid invitation. Copy the whole command that gfs2-sr cluster invite prints.',
    );
  }
  return { identity: bytes.toString('hex', 0, identityBytes), secret: bytes.subarray(identityBytes) };
}

/** Options for both sides. They use the shared key instead of certificates, and ECDHE for forward secrecy. */
export const tlsOptions = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
} as const satisfies TLSSocketOptions;
