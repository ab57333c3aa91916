/** The command line `gfs2-sr`, as it is installed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { commands } from '../../cli/commands.ts';
import { installedRoot } from '../support/installation.ts';
import { type Ended, runProcess } from '../support/xapi.ts';

const installed = join(installedRoot, 'usr/sbin/gfs2-sr');
const gfs2Sr = (words: readonly string[], program = installed): Promise<Ended> =>
  runProcess(program, words, '');

it('shows its commands', async () => {
  for (const words of [['--help'], ['help'], ['-h']]) {
    const { exitCode, stdout } = await gfs2Sr(words);
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/^ {2}cluster start +Start the cluster on this host/m);
  }
});

it('shows the help of one command, or of a group, wherever it is asked for', async () => {
  const help = /^gfs2-sr cluster status \[--json\]\n\nShow the cluster/;
  expect((await gfs2Sr(['cluster', 'status', '--help'])).stdout).toMatch(help);
  expect((await gfs2Sr(['help', 'cluster', 'status'])).stdout).toMatch(help);
  expect((await gfs2Sr(['cluster', '--help'])).stdout).toMatch(/^ {2}cluster stop +Stop /m);
});

it.each([
  ['half a command', ['sr'], /^gfs2-sr sr: one of these must follow:\n(.*\n)* {2}sr check +Check /],
  [
    'what there is instead of a command',
    ['sr', 'frobnicate'],
    /"sr frobnicate"; there are:\n(.*\n)* {2}sr check /,
  ],
  ['what was meant', ['cluster', 'statsu'], /"cluster statsu"; did you mean: gfs2-sr cluster status\n$/],
  ['what was meant by a first word', ['volum', 'ls'], /; did you mean: gfs2-sr volume ls\n$/],
  ['what was meant by capitals', ['Probe', '192.0.2.10'], /; did you mean: gfs2-sr probe\n$/],
  [
    'which character is invisible',
    ['probe\u00a0192.0.2.10'],
    /it has an invisible character \(U\+00A0\) at position 6\n$/,
  ],
  ['which dash is wrong', ['gc', 'run', '—all'], /^gfs2-sr: "—all" has "—" \(U\+2014\).*; write --all\n$/],
  ['where to look', ['frobnicate'], /"frobnicate"; see gfs2-sr --help\n$/],
  [
    'how a command is written',
    ['cluster', 'status', '--jsn'],
    /^gfs2-sr cluster status: "--jsn" means nothing here; write: gfs2-sr cluster status \[--json\]\n$/,
  ],
  [
    'where a secret must not be',
    ['sr', 'adopt', 'chapuser=me', 'chappassword=topsecret'],
    /^gfs2-sr sr adopt: a password must come on standard input(?!.*topsecret)/,
  ],
  [
    'why what xe takes cannot be adopted',
    ['sr', 'adopt', 'device-config:provider=path', 'device-config:path=/srv'],
    /^gfs2-sr sr adopt: only an SR on a LUN /,
  ],
  [
    'what is missing',
    ['cluster', 'set-up'],
    /^gfs2-sr cluster set-up: there is no configuration on standard input; write: .* < CONFIGURATION.json\n$/,
  ],
])('answers with exit code 2, and says %s', async (_what, words, said) => {
  const { exitCode, stdout, stderr } = await gfs2Sr(words);
  expect([exitCode, stdout]).toEqual([2, '']);
  expect(stderr).toMatch(said);
});

it('refuses a file that is no configuration before it has read all of it', async () => {
  const child = spawn(installed, ['cluster', 'set-up'], { stdio: ['pipe', 'ignore', 'pipe'] });
  // It stays open.
  child.stdin.on('error', () => {}).write('x'.repeat(1_100_000));
  const said = await text(child.stderr);
  expect(said).toMatch(/standard input has more than 1048576 bytes; check which file is given there\n$/);
  child.stdin.destroy();
});

it('says on a host without SRs how there will be one', async () => {
  const { exitCode, stdout } = await gfs2Sr([]);
  expect(exitCode).toBe(0);
  expect(stdout).toMatch(/^No SR is attached on this host: xe sr-create /m);
});

it('runs through a link', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'cli-'));
  try {
    symlinkSync(installed, join(folder, 'gfs2-sr'));
    expect((await gfs2Sr(['--help'], join(folder, 'gfs2-sr'))).exitCode).toBe(0);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

it('explains each option of each command', async () => {
  for (const [name, { usage, options = {} }] of Object.entries(commands))
    expect(Object.keys(options).sort(), name).toEqual((usage.match(/--[a-z-]+/g) ?? []).sort());
  expect((await gfs2Sr(['help', 'sr', 'repair'])).stdout).toMatch(
    /^ {2}--remove-lost {2}Also remove the volumes/m,
  );
});

it('says so if xapi does not run', async () => {
  expect((await gfs2Sr(['pool', 'status'])).stderr).toMatch(
    /^gfs2-sr pool status: xapi is not running on this host/,
  );
});

it('ends without a word at Ctrl-C', async () => {
  const child = spawn(installed, ['cluster', 'set-up'], { detached: true });
  // The command runs once it has read more than a pipe holds.
  await new Promise((resolve) => child.stdin.write(' '.repeat(600_000), resolve));
  process.kill(-(child.pid as number), 'SIGINT');
  expect(await Promise.all([text(child.stderr), once(child, 'exit')])).toEqual(['', [null, 'SIGINT']]);
});
