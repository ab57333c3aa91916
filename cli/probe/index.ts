/** `gfs2-sr probe`: from the address of an array to the command that makes an SR on one of its LUNs. */

import { formatPortals, type Portal, parsePortals } from '../../src/iscsi/portal.ts';
import { isKind } from '../../src/smapi/errors.ts';
import type { ProbeResult } from '../../src/smapi/interface.ts';
import { UsageError } from '../command/index.ts';
import { formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import { type ProbeArguments, readProbeArguments } from './arguments.ts';
import { findLun, onlyLun } from './find-lun.ts';
import { initiatorOfMachine } from './initiator.ts';
import { describeProblems, describeUse, nextStep } from './next-step.ts';
import { lunColumns, targetColumns } from './tables.ts';

type Configuration = Readonly<Record<string, string>>;
type Ask = (configuration: Configuration) => Promise<readonly ProbeResult[]>;

/** `gfs2-sr probe` */
export async function probe(args: readonly string[], terminal: Terminal): Promise<void> {
  const given = readProbeArguments(args);
  const portals = given.portals === undefined ? await portalsOfSessions() : parsePortals(given.portals);
  if (portals.length === 0) {
    throw new UsageError('name a portal of the array; this machine has no iSCSI session that tells of one');
  }
  const ips = formatPortals(portals);
  const ask = await askAs(given, terminal);
  if (given.asJson) await printRows({ ips }, given, ask, terminal);
  else await showSteps({ ips }, given, ask, terminal);
}

/** What SR.probe answers, without the secrets that it was asked with. */
async function printRows(
  start: Configuration,
  { target, lun }: ProbeArguments,
  ask: Ask,
  { printJson }: Terminal,
): Promise<void> {
  const rows = await ask(target === undefined ? start : { ...start, iqns: target });
  const chosen = lun === undefined ? rows : [findLun(rows, lun)];
  printJson(
    chosen.map(({ configuration, sr, ...row }) => ({
      ...row,
      configuration: withoutSecrets(configuration),
      ...(sr === undefined ? {} : { sr: { ...sr } }),
    })),
  );
}

/** Goes on by itself where there is one target, or one LUN for an SR. */
async function showSteps(
  start: Configuration,
  given: ProbeArguments,
  ask: Ask,
  terminal: Terminal,
): Promise<void> {
  const { print, note } = terminal;
  const show = (lines: readonly string[]): void => {
    for (const line of lines) print(line);
  };
  let { target } = given;
  if (target === undefined) {
    const rows = await ask(start);
    show(formatTable(targetColumns, rows, terminal));
    if (rows[0]?.extra_info.warnings !== undefined) note(rows[0].extra_info.warnings);
    if (rows.length > 1) {
      show(['', 'To see the LUNs of one of them:', nextStep(given, start, 'TARGET')]);
      return;
    }
    target = rows[0]?.configuration.iqns ?? '';
    print('');
  }
  const rows = await ask({ ...start, iqns: target });
  const chosen = given.lun === undefined ? onlyLun(rows) : findLun(rows, given.lun);
  const shown = given.lun === undefined || chosen === undefined ? rows : [chosen];
  show(formatTable(lunColumns, shown, terminal));
  show(describeProblems(shown));
  if (rows[0]?.extra_info.warnings !== undefined) note(rows[0].extra_info.warnings);
  if (chosen === undefined) show(['', 'To use one of them:', nextStep(given, start, target, 'LUN')]);
  else show(['', ...describeUse(chosen, terminal)]);
}

/** Portals with which the kernel of this machine has sessions. */
async function portalsOfSessions(): Promise<readonly Portal[]> {
  const { listSessions, portalName } = await import('../../scsi/sessions/sessions.ts');
  return parsePortals(listSessions().map(portalName).join(','));
}

async function askAs(
  { chapuser, incomingChapuser, initiator }: ProbeArguments,
  { note, readSecret }: Terminal,
): Promise<Ask> {
  const chap: Record<string, string> = {};
  if (chapuser !== undefined) {
    chap.chapuser = chapuser;
    chap.chappassword = await readSecret(`CHAP secret of ${chapuser}`);
  }
  if (incomingChapuser !== undefined) {
    chap.incoming_chapuser = incomingChapuser;
    chap.incoming_chappassword = await readSecret(
      `CHAP secret by which the target proves that it is ${incomingChapuser}`,
    );
  }
  const name = initiator ?? initiatorOfMachine(note);
  const { probeArray } = await import('../../volume/providers/iscsi/probe.ts');
  return async (configuration) => {
    try {
      return await probeArray({ ...configuration, ...chap }, name);
    } catch (error) {
      if (!isKind(error, 'LoginFailed') || chapuser !== undefined) throw error;
      throw new Error(`${error.message} For CHAP, add --chapuser NAME.`, { cause: error });
    }
  };
}

function withoutSecrets(configuration: Configuration): Configuration {
  return Object.fromEntries(Object.entries(configuration).filter(([key]) => !key.endsWith('password')));
}
