/** What a person can do with what a probe has found. */
import { formatPortals, parsePortals } from '../../src/iscsi/portal.ts';
import type { ProbeResult } from '../../src/smapi/interface.ts';
import { formatTable } from '../text/table.ts';
import type { Terminal } from '../text/terminal.ts';
import { deviceConfigWords, introduceSr, quoteWord } from '../text/xe.ts';
import type { ProbeArguments } from './arguments.ts';
import { srColumns } from './tables.ts';

/** The next probe, with the options of this one. */
export function nextStep(
  { chapuser, incomingChapuser, initiator }: ProbeArguments,
  { ips = '' }: Readonly<Record<string, string>>,
  ...words: readonly string[]
): string {
  const options = Object.entries({ chapuser, 'incoming-chapuser': incomingChapuser, initiator }).flatMap(
    ([name, value]) => (value === undefined ? [] : [`--${name}`, quoteWord(value)]),
  );
  return ['gfs2-sr probe', ...options, quoteWord(ips), ...words].join(' ');
}

/** Why no SR can be made on some LUNs, a line each. */
export function describeProblems(rows: readonly ProbeResult[]): readonly string[] {
  return rows.flatMap(({ extra_info: { LUN, problem } }) =>
    problem === undefined ? [] : [`LUN ${LUN} cannot be used: ${problem}.`],
  );
}

/** How an SR is made on a LUN, or the one that is there is attached. */
export function describeUse(
  row: ProbeResult,
  terminal: Pick<Terminal, 'width' | 'paint'>,
): readonly string[] {
  const { sr, complete, extra_info, configuration: found } = row;
  const { sr_uuid: _, chappassword, incoming_chappassword, ...configuration } = found;
  if (sr !== undefined) {
    return [
      ...formatTable(srColumns, [sr], terminal),
      '',
      'In a pool that does not know this SR, these commands make it known:',
      ...introduceSr({ uuid: sr.uuid ?? sr.sr, name: sr.name }, configuration),
    ];
  }
  if (!complete) return [`No SR can be made on LUN ${extra_info.LUN}.`];
  const isFree = extra_info.carries === 'nothing';
  const secrets = Object.entries({ chappassword, incoming_chappassword }).flatMap(([key, value]) =>
    value === undefined ? [] : [`device-config:${key}-filename=FILE`],
  );
  const place = { ...configuration, ips: portalsOf(row) };
  const test = [
    `To test all hosts with LUN ${extra_info.LUN} first, after gfs2-sr pool enable:`,
    ...(secrets.length === 0 ? [] : ['(SECRETS is a file with a line KEY=SECRET for each CHAP secret.)']),
    [
      'gfs2-sr pool validate',
      ...deviceConfigWords(place).map((word) => word.replace('device-config:', '')),
      ...(secrets.length === 0 ? [] : ['< SECRETS']),
    ].join(' '),
    '',
  ];
  return [
    ...(isFree ? test : []),
    isFree
      ? `To make an SR on LUN ${extra_info.LUN}, on a host of the pool:`
      : `LUN ${extra_info.LUN} carries ${extra_info.carries}. An SR destroys that. To make one all the same:`,
    ...(secrets.length === 0 ? [] : ['(FILE is a file with nothing but the CHAP secret.)']),
    [
      "xe sr-create type=gfs2 shared=true name-label='iSCSI storage'",
      ...deviceConfigWords({ ...place, ...(isFree ? {} : { force: 'true' }) }),
      ...secrets,
    ].join(' '),
  ];
}

/** Those that were asked, and the others over which the LUN was seen: one of them may be dead when a host starts. */
function portalsOf({ configuration, extra_info }: ProbeResult): string {
  return formatPortals(parsePortals(`${configuration.ips},${extra_info.portals}`));
}
