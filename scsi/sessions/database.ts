/**
 * open-iscsi's records on this host: one for each portal of a target and each interface of this host.
 *
 * iscsiadm creates and removes the records, because it keeps an index of them. This module writes their
 * fields, because iscsiadm accepts a secret only as an argument, which every process of this host can read.
 */

import {
  chmodSync,
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { PluginError } from '../../src/smapi/errors.ts';
import { tryRead } from '../../src/try-read.ts';
import { run } from '../disks/host-command.ts';
import type { KernelTarget, TargetPortal } from './model.ts';
import { editRecord, fieldsFor, fieldsForSharing, isOurs } from './record-text.ts';
import { isSamePortal, portalName } from './sessions.ts';
import { isSharedWithSm } from './sm-references.ts';

/** Depending on the distribution, iscsiadm is compiled for one of these folders. */
const roots: readonly string[] = ['/etc/iscsi', '/var/lib/iscsi'];

/** Milliseconds for a command of iscsiadm that does not use the network. */
const timeout = 20_000;

/** The record of one portal of a target. */
export interface NodeRecord {
  readonly file: string;
  readonly portal: TargetPortal;
  /** The interface of this host, or `default` for all interfaces. */
  readonly iface: string;
  readonly ours: boolean;
}

/** All records of a target. */
export function listRecords(iqn: string): readonly NodeRecord[] {
  return roots.flatMap((root) => {
    const names = list(`${root}/nodes`).filter((name) => name.toLowerCase() === iqn.toLowerCase());
    return names.flatMap((name) => recordsBelow(`${root}/nodes/${name}`));
  });
}

/** The record that a login to a portal uses. */
export function findRecord(iqn: string, portal: TargetPortal): NodeRecord | undefined {
  return listRecords(iqn).find((record) => record.iface === 'default' && isSamePortal(record.portal, portal));
}

/**
 * Creates or updates the record of a portal. A record of another program only gets the fields that the SR
 * needs. For example, it keeps its setting for logins at boot.
 *
 * @throws PluginError `RecordFailed`, CommandError.
 */
export async function putRecord(target: KernelTarget, portal: TargetPortal): Promise<NodeRecord> {
  const found = findRecord(target.iqn, portal);
  const outdated =
    found?.ours === true && portal.tpgt !== undefined && found.portal.tpgt !== portal.tpgt
      ? found
      : undefined;
  if (outdated !== undefined) await deleteRecord(target.iqn, outdated);
  const kept = outdated === undefined ? found : undefined;
  const record = kept ?? (await makeRecord(target.iqn, portal));
  const ours = kept === undefined || kept.ours;
  rewrite(record.file, ours, fieldsFor(target, { ours, shared: isSharedWithSm(target.iqn) }));
  return { ...record, ours };
}

/** Takes the settings that would harm sm out of the records that an earlier version has written. */
export function shareRecords(iqn: string): void {
  for (const { file, ours } of listRecords(iqn).filter(({ iface }) => iface === 'default')) {
    const fields = fieldsForSharing(read(file) ?? '');
    if (fields !== undefined) rewrite(file, ours, fields);
  }
}

export async function deleteRecord(iqn: string, record: NodeRecord): Promise<void> {
  const args = [...nodeArguments(iqn, record.portal), '-I', record.iface, '-o', 'delete'];
  // iscsiadm exits with 21 if there is no such record.
  await run('iscsiadm', args, { timeout, expect: [0, 21] });
}

/** The arguments by which iscsiadm finds a portal of a target. */
export function nodeArguments(iqn: string, { address, port, tpgt }: TargetPortal): readonly string[] {
  const group = tpgt === undefined ? '' : `,${tpgt}`;
  return ['-m', 'node', '-T', iqn, '-p', `${portalName({ address, port })}${group}`];
}

/** Parses a record's name in its target's folder: `ADDRESS,PORT` or `ADDRESS,PORT,GROUP`. */
export function parseRecordName(name: string): TargetPortal | undefined {
  const [, address, port, group] = /^(.+?),(\d+)(?:,(-?\d+))?$/.exec(name) ?? [];
  if (address === undefined) return undefined;
  const tpgt = group === undefined || group === '-1' ? {} : { tpgt: Number(group) };
  return { address, port: Number(port), ...tpgt };
}

async function makeRecord(iqn: string, portal: TargetPortal): Promise<NodeRecord> {
  await run('iscsiadm', [...nodeArguments(iqn, portal), '-o', 'new'], { timeout });
  const made = findRecord(iqn, portal);
  if (made !== undefined) return made;
  throw new PluginError(
    'RecordFailed',
    `open-iscsi keeps its records neither in ${roots.join(' nor in ')}, where this plugin looks for the record of portal ${portalName(portal)}. Use a build of open-iscsi that does.`,
  );
}

function recordsBelow(folder: string): readonly NodeRecord[] {
  return list(folder).flatMap((name) => {
    const portal = parseRecordName(name);
    if (portal === undefined) return [];
    const path = `${folder}/${name}`;
    const files = isFolder(path)
      ? list(path).map((iface) => [iface, `${path}/${iface}`])
      : [['default', path]];
    return files.flatMap(([iface = '', file = '']) => {
      const text = read(file);
      return text === undefined ? [] : [{ file, portal, iface, ours: isOurs(text) }];
    });
  });
}

/** Replaces a whole record. Only root can read the new file. */
function rewrite(file: string, ours: boolean, fields: Parameters<typeof editRecord>[1]): void {
  // The temporary file must be outside the records' folder, because iscsiadm takes every file there as a
  // record.
  const root = roots.find((each) => file.startsWith(`${each}/`)) ?? '/etc/iscsi';
  const temporary = `${root}/.gfs2-iscsi-sr.tmp`;
  try {
    rmSync(temporary, { force: true });
    const fd = openSync(temporary, 'wx', 0o600);
    try {
      writeFileSync(fd, editRecord(readFileSync(file, 'utf8'), fields, ours));
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
    chmodSync(temporary, 0o600);
    renameSync(temporary, file);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw new PluginError(
      'RecordFailed',
      `open-iscsi's record ${file} cannot be written (${(error as NodeJS.ErrnoException).code ?? error}); make space there, or make it writable.`,
      { cause: error },
    );
  }
}

function isFolder(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory();
}

function read(file: string): string | undefined {
  return tryRead(() => readFileSync(file, 'utf8'));
}

function list(folder: string): readonly string[] {
  return tryRead(() => readdirSync(folder)) ?? [];
}
