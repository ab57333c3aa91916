/** Combines the failures of a probe into one error that clients understand. */

import type { IscsiErrorKind } from 'node-iscsi-initiator';
import { IscsiError, ScsiError } from 'node-iscsi-initiator';
import { connectionError } from '../../src/iscsi/connection-error.ts';
import { PluginError, SmapiError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';

/** The kinds of errors in order of use for an admin: the most precise first. */
const byWeight: readonly IscsiErrorKind[] = [
  'authentication',
  'invalid-argument',
  'no-such-target',
  'target-error',
  'redirect-loop',
  'protocol',
  'closed',
  'refused',
  'timeout',
  'aborted',
  'unreachable',
  'hostname',
];

/** The message of an error, on one line and without a full stop. */
export function sentenceOf(error: unknown): string {
  const message = messageOf(error);
  const own = message.replace('aborted by the caller', 'the time of the probe was over');
  return own.replaceAll(/\s+/g, ' ').replace(/\.$/, '');
}

/**
 * Combines all failures into one error. If possible, its code is one for which clients have a text: 140 (host
 * name), 141 (cannot connect), 68 (login or CHAP).
 *
 * @param failures at least one.
 * @param initiatorName this host's name, which the array must admit.
 * @param remark follows the description of the failures.
 */
export function toProbeError(failures: readonly unknown[], initiatorName: string, remark = ''): Error {
  const ours = failures.find((error) => error instanceof SmapiError);
  if (ours !== undefined) return ours;
  const iscsi = failures.filter((error) => error instanceof IscsiError);
  const [main] = iscsi.toSorted((a, b) => byWeight.indexOf(a.kind) - byWeight.indexOf(b.kind));
  if (main === undefined) {
    const advice = failures.some((error) => error instanceof ScsiError) ? '; see the log of the array' : '';
    return new PluginError('ProbeFailed', `${sentences(failures)}${advice}.`, { cause: failures[0] });
  }
  const all = sentences([main, ...iscsi.filter((error) => error !== main)]) + remark;
  const options = { cause: main };
  switch (main.step === 'resolve' && main.kind === 'timeout' ? 'hostname' : main.kind) {
    case 'authentication':
      return connectionError(
        'authentication',
        `${all}. Check chapuser and chappassword (with mutual CHAP also incoming_chapuser and incoming_chappassword), and that the array admits ${initiatorName}.`,
        options,
      );
    case 'hostname':
      return connectionError(
        'hostname',
        `${all}; check the name in ips and the name servers of this host, or give an address.`,
        options,
      );
    case 'refused':
      return connectionError(
        'connection',
        `${all}; check the address and port, and that the array's iSCSI service runs.`,
        options,
      );
    case 'timeout':
    case 'unreachable':
    case 'aborted':
      if (main.step === 'command') {
        return connectionError(
          'connection',
          `${all}; see the log of the array, and check that packets of the full MTU pass the storage network.`,
          options,
        );
      }
      return connectionError(
        'connection',
        `${all}; check the address, the storage network, and firewalls on the way.`,
        options,
      );
    case 'closed':
    case 'protocol':
      return connectionError(
        'connection',
        `${all}; check that an iSCSI target listens there, and see its log.`,
        options,
      );
    case 'no-such-target':
      return new PluginError(
        'NoSuchTarget',
        `${all}; probe without iqns to see the targets that are there.`,
        options,
      );
    case 'redirect-loop':
    case 'target-error':
      return new PluginError('TargetFailed', `${all}; see the log of the array.`, options);
    default:
      return new PluginError('InvalidConfiguration', `${all}.`, options);
  }
}

/** Joins the first messages, without duplicates, into a part of a sentence. */
export function sentences(failures: readonly unknown[]): string {
  const distinct = [...new Set(failures.map(sentenceOf))];
  return enumerate(
    distinct.map((text, index) => (index === 0 ? text : text.charAt(0).toLowerCase() + text.slice(1))),
    '; ',
  );
}

/** Joins the first items of a list, and counts the others. */
export function enumerate(things: readonly string[], separator = ' and '): string {
  const shown = things.slice(0, 6).join(separator);
  return things.length > 6 ? `${shown}${separator}${things.length - 6} more` : shown;
}
