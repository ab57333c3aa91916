/**
 * Edits the text of open-iscsi's records. It has lines `name = value`, and comments.
 *
 * Source: open-iscsi 2.1.8, usr/idbm.c (idbm_recinfo_config, idbm_rec_write).
 */

import type { Chap } from '../../src/iscsi/chap.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { KernelTarget } from './model.ts';

/** The new values of fields. A field with undefined is removed. */
export type RecordFields = Readonly<Record<string, string | undefined>>;

/**
 * Marks the records that this plugin has made. open-iscsi drops the line if another program changes the
 * record.
 */
const mark = '# Made by gfs2-iscsi-sr, which removes it when the SR is detached.';

/** The most bytes of a value that open-iscsi's parser can store. It does not check the length. */
const valueLimit = 255;

/** Whether this plugin made a record, and no other program has changed it. */
export function isOurs(text: string): boolean {
  return text.split('\n').includes(mark);
}

/**
 * Sets fields of a record.
 *
 * @param ours whether to mark the record as made by this plugin.
 */
export function editRecord(text: string, fields: RecordFields, ours: boolean): string {
  const kept = text
    .split('\n')
    .filter((line) => line !== '' && line !== mark)
    .filter((line) => !(fieldName(line) in fields));
  const end = kept.findLastIndex((line) => line.startsWith('# END'));
  const added = Object.entries(fields).flatMap(([name, value]) =>
    value === undefined ? [] : `${name} = ${value}`,
  );
  const at = end < 0 ? kept.length : end;
  const lines = [...kept.slice(0, at), ...(ours ? [mark] : []), ...added, ...kept.slice(at)];
  return `${lines.join('\n')}\n`;
}

const replacementTimeout = 'node.session.timeo.replacement_timeout';

/** I/O to a lost session never fails, because gfs2 withdraws after an I/O error and the host must be reset. */
const endlessWait: RecordFields = { [replacementTimeout]: '-1' };

/** Seconds for one login attempt. */
export const loginTimeout = 15;

/**
 * The fields for the record of a target's portal.
 *
 * A record that sm may use keeps its timeout, because sm would take ours for the admin's choice. It scans all LUNs, because
 * sm neither logs in nor scans if it finds a session. Otherwise the kernel gets only the SR's LUN, because the target may
 * have hundreds.
 */
export function fieldsFor(
  target: Pick<KernelTarget, 'chap' | 'mutualChap'>,
  { ours, shared }: { readonly ours: boolean; readonly shared: boolean },
): RecordFields {
  return {
    ...loginFields(target),
    ...(shared ? {} : endlessWait),
    ...(ours ? { ...noLoginAtBoot, 'node.session.scan': shared ? 'auto' : 'manual' } : {}),
  };
}

/** The fields that make a record of an earlier version fit for sm; undefined if it needs none. */
export function fieldsForSharing(text: string): RecordFields | undefined {
  if (!text.split('\n').includes(`${replacementTimeout} = -1`)) return undefined;
  return { [replacementTimeout]: '120', 'node.session.scan': 'auto' };
}

/** All fields of authentication are set, because open-iscsi would use an outdated user even with authmethod None. */
function loginFields({ chap, mutualChap }: Pick<KernelTarget, 'chap' | 'mutualChap'>): RecordFields {
  return {
    'node.session.auth.authmethod': chap === undefined ? 'None' : 'CHAP',
    'node.session.auth.username': chap?.user,
    'node.session.auth.password': chap?.secret,
    'node.session.auth.username_in': mutualChap?.user,
    'node.session.auth.password_in': mutualChap?.secret,
    // Reconnect without a limit.
    'node.session.reopen_max': '0',
    // More than one would make several sessions over one portal.
    'node.session.nr_sessions': '1',
    'node.session.initial_login_retry_max': '1',
    'node.conn[0].timeo.login_timeout': String(loginTimeout),
    'node.conn[0].timeo.noop_out_interval': '5',
    'node.conn[0].timeo.noop_out_timeout': '5',
  };
}

const noLoginAtBoot: RecordFields = {
  'node.startup': 'manual',
  'node.conn[0].startup': 'manual',
};

/**
 * Checks that a record can store the credentials.
 *
 * @throws PluginError `InvalidConfiguration`, without any secret.
 */
export function checkCredentials({ chap, mutualChap }: Pick<KernelTarget, 'chap' | 'mutualChap'>): void {
  if (mutualChap !== undefined && chap === undefined) {
    throw invalid('incoming_chapuser needs chapuser and chappassword too: mutual CHAP has both directions');
  }
  if (mutualChap !== undefined && mutualChap.secret === chap?.secret) {
    throw invalid(
      'chappassword and incoming_chappassword are the same, which CHAP forbids; set another one on the target',
    );
  }
  checkChap(chap, 'chapuser', 'chappassword');
  checkChap(mutualChap, 'incoming_chapuser', 'incoming_chappassword');
}

function checkChap(chap: Chap | undefined, userKey: string, secretKey: string): void {
  if (chap === undefined) return;
  for (const [key, value] of [
    [userKey, chap.user],
    [secretKey, chap.secret],
  ] as const) {
    if (value === '') throw invalid(`${key} is empty`);
    if (Buffer.byteLength(value) > valueLimit) throw invalid(`${key} has more than ${valueLimit} bytes`);
    if (/[\0\n\r]/.test(value)) throw invalid(`${key} has a line break in it, which open-iscsi cannot store`);
    // open-iscsi removes white space at both ends, as isspace(3) defines it in the C locale.
    if (/^[ \t-\r]|[ \t-\r]$/.test(value)) {
      throw invalid(
        `${key} begins or ends with a blank, which open-iscsi cannot store; set another one on the target`,
      );
    }
  }
}

function fieldName(line: string): string {
  return line.startsWith('#') ? '' : (line.split('=', 1)[0] ?? '').trim();
}

function invalid(what: string): PluginError {
  return new PluginError('InvalidConfiguration', `The device-config cannot be used: ${what}.`);
}
