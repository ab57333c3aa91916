/** The manual page gfs2-sr(8). */
import type { Commands, NamedCommand } from '../cli/command/find.ts';
import { usageOf } from '../cli/command/help.ts';

/** Formats the page for man(7). */
export function formManual(
  commands: Commands,
  [, overview]: NamedCommand,
  general: Readonly<Record<string, string>>,
  version: string,
): string {
  return [
    `.TH GFS2\\-SR 8 "" "gfs2\\-iscsi\\-sr ${version}" "System Administration"`,
    '.SH NAME',
    groff('gfs2-sr - manage storage repositories (SRs) on iSCSI and gfs2'),
    '.SH SYNOPSIS',
    ...synopsis(`gfs2-sr ${overview.usage}`),
    ...synopsis('gfs2-sr COMMAND [ARGUMENT...]'),
    '.SH DESCRIPTION',
    ...paragraphs(
      'The plugin gfs2-iscsi-sr gives xapi pools thin-provisioned SRs that all hosts share. xe and other clients of xapi make and use SRs and their disks. This command manages the rest: the cluster below a shared SR, its space, its garbage and its repair.',
      'Without a command, it shows the cluster, the attached SRs with their free space and running disks, and problems with their fixes, the most urgent first.',
      'Name an SR by its uuid, by at least the first four characters of its uuid, or by its name. Only one SR may match, and it must be attached on this host.',
      'The output of --json is for programs. Its keys are stable, and sizes are in bytes.',
    ),
    '.SH COMMANDS',
    ...Object.entries(commands).flatMap((named) => {
      const [, { summary, details = [], options = {} }] = named;
      const effects = Object.entries(options).map(([name, effect]) => `${name}: ${effect}`);
      return [
        '.TP',
        `.B ${groff(usageOf(named))}`,
        ...indented(`${summary.replace(/\.$/, '')}.`, ...details, ...effects),
      ];
    }),
    '.SH OPTIONS',
    ...Object.entries(general).flatMap(([name, summary]) => [
      '.TP',
      `.B ${groff(name)}`,
      ...indented(`${summary}.`),
    ]),
    '.SH EXIT STATUS',
    ...(
      [
        ['0', 'The command succeeded. Without a command, also if there are problems.'],
        ['1', 'The command failed, or a check has found a problem.'],
        ['2', 'The command line is invalid.'],
      ] as const
    ).flatMap(([code, meaning]) => ['.TP', `.B ${code}`, groff(meaning)]),
    '.SH ENVIRONMENT',
    '.TP',
    '.B NO_COLOR',
    groff('If it is set, the output has no colours. Output to a file or a pipe never has colours.'),
    '.SH FILES',
    '.TP',
    '.I /etc/gfs2\\-iscsi\\-sr.conf',
    groff('Settings of this host. This file is optional.'),
    '.SH SEE ALSO',
    '.BR corosync (8),',
    '.BR dlm_controld (8),',
    '.BR gfs2 (5)',
    '',
  ].join('\n');
}

function synopsis(usage: string): readonly string[] {
  return [`.B ${groff(usage)}`, '.br'];
}

function paragraphs(...texts: readonly string[]): readonly string[] {
  return texts.flatMap((text) => ['.PP', groff(text)]);
}

/** Formats paragraphs below a tag. */
function indented(first: string, ...others: readonly string[]): readonly string[] {
  return [groff(first), ...others.flatMap((text) => ['.IP', groff(text)])];
}

/** Escapes a text for groff. */
function groff(text: string): string {
  return text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replace(/^[.']/, '\\&$&');
}
