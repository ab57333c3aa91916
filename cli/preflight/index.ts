import { readFlags } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';
import { type Finding, runChecks } from './findings.ts';
import { firewallChecks } from './firewall.ts';
import { installationChecks } from './installation.ts';
import { kernelChecks } from './kernel.ts';
import { lvmChecks } from './lvm.ts';
import { machineChecks } from './machine.ts';
import { settingsCheck } from './settings.ts';
import { storageChecks } from './storage.ts';

/** `gfs2-sr preflight`: checks whether this host can use shared SRs. Changes nothing. */
export async function preflight(args: readonly string[], terminal: Terminal): Promise<void> {
  const { print, printJson } = terminal;
  const flags = readFlags(args, ['json']);
  const findings = await checkHost();
  const failed = findings.filter(({ state }) => state === 'failed').length;
  if (flags.has('json'))
    printJson({ ready: failed === 0, findings: findings.map((finding) => ({ ...finding })) });
  else for (const line of table(findings, terminal)) print(line);
  if (failed > 0) {
    throw new Error(
      `this host cannot use a shared SR until you fix ${failed === 1 ? 'the failed check' : `the ${failed} failed checks`}`,
    );
  }
  if (!flags.has('json')) print('This host can take part in a shared SR.');
}

/** The results of all checks that are not `fine`. */
export async function findIssues(): Promise<readonly Finding[]> {
  return (await checkHost()).filter(({ state }) => state !== 'fine');
}

function checkHost(): Promise<readonly Finding[]> {
  return runChecks([
    ...kernelChecks,
    ...machineChecks,
    ...storageChecks,
    ...lvmChecks,
    ...firewallChecks,
    ...installationChecks,
    settingsCheck,
  ]);
}

/** Formats a line for each result, and the fix below it. */
function table(findings: readonly Finding[], { paint }: Terminal): readonly string[] {
  const width = Math.max(...findings.map(({ about }) => about.length));
  const states = {
    fine: paint('fine   ', 'good'),
    warning: paint('warning', 'warning'),
    failed: paint('FAILED ', 'bad'),
  } as const;
  return findings.flatMap(({ about, state, found, mend }) => [
    `${about.padEnd(width)}  ${states[state]}  ${found}`,
    ...(mend === undefined ? [] : [`${' '.repeat(width)}  fix:     ${mend}`]),
  ]);
}
