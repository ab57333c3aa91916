/** What a user of `gfs2-sr` sees on a host with an SR, and that docs/command-line.md shows the same. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { diskProcesses } from '../datapath/host.ts';
import { FakeFilesystem } from '../support/fake-filesystem.ts';
import { installedRoot } from '../support/installation.ts';
import { examplesOf, readPage, shapeOf } from '../support/page.ts';
import type { VolumeHost } from '../support/volume-host.ts';
import { runProcess } from '../support/xapi.ts';
import { commandLine, makeExample, runCommand, runWithin } from './example.ts';

let host: VolumeHost;
beforeAll(async () => {
  host = await makeExample();
});
afterAll(() => {
  for (const pid of diskProcesses(host.folder)) process.kill(pid, 'SIGKILL');
  host[Symbol.dispose]();
});

const examples = examplesOf(readPage('docs/command-line.md')).map(({ command, output }) => ({
  words: Array.from(command.matchAll(/"([^"]*)"|(\S+)/g), ([, quoted, plain]) => quoted ?? plain ?? '').slice(
    1,
  ),
  output,
}));

it.each(examples)('prints what the manual shows for $words', async ({ words, output }) => {
  const { exitCode, stdout } = await runCommand(host, ...words);
  expect(exitCode).toBe(0);
  // Of the host itself it says what is so there.
  const shown = (text: string): string | undefined =>
    words.length > 0 ? text : /^SR .*\n.*$/m.exec(text)?.[0];
  expect(shapeOf(shown(stdout) ?? '')).toBe(shapeOf(shown(output) ?? 'a table'));
});

it('shows one SR, and lists its volumes by name', async () => {
  const rows = async (...words: string[]): Promise<string[]> =>
    (await runCommand(host, ...words)).stdout.trimEnd().replaceAll(/ {2,}/g, '|').split('\n');
  expect(await rows('sr', 'status', 'pool storage')).toEqual([
    'SR|NAME|SIZE|FREE|USED|RUNNING|STATE',
    expect.stringMatching(`^${host.uuid}.pool storage.+%.1.in order$`),
  ]);
  expect(await rows('volume', 'ls')).toEqual([
    'NAME|KIND|SIZE|OWN SPACE|HERE|UUID',
    expect.stringMatching(/^db01 data.disk.50 GiB.+B.runs.[\w-]{36}$/),
    expect.stringMatching(/^web01 system.disk.20 GiB.+B.[\w-]{36}$/),
    expect.stringMatching(/^web01 system @ .+snapshot.20 GiB.+B.[\w-]{36}$/),
    expect.stringMatching(/^web01 test.disk.20 GiB.+B.[\w-]{36}$/),
  ]);
});

it('knows an SR by the beginning of its uuid or its name, and asks where several can be meant', async () => {
  const listed = async (name: string): Promise<unknown> =>
    JSON.parse((await runCommand(host, 'sr', 'status', name, '--json')).stdout);
  const found = [expect.objectContaining({ uuid: host.uuid, state: 'healthy' })];
  expect(await listed(host.uuid.slice(0, 6))).toEqual(found);
  expect(await listed('pool storage')).toEqual(found);
  expect((await runCommand(host, 'sr', 'grow', host.uuid.slice(0, 3))).stderr).toContain('is not attached');

  const records = join(host.environment.GFS2_SR_RUN_DIR, 'sr');
  const other = crypto.randomUUID();
  const record = readFileSync(join(records, `${host.uuid}.json`), 'utf8');
  writeFileSync(join(records, `${other}.json`), record.replaceAll(host.uuid, other));
  const { exitCode, stderr } = await runCommand(host, 'sr', 'repair', 'pool storage', '--yes');
  renameSync(join(records, `${other}.json`), join(host.folder, 'other'));
  expect(exitCode).toBe(1);
  expect(stderr).toContain(host.uuid);
  expect(stderr).toContain(other);
});

it('gives a terminal neither what it would obey, nor more than it has place for', async () => {
  const sr = host.uuid;
  const name =
    '\u001b]0;owned\u0007\u009b31m \u202eevil 磁盘磁盘磁盘磁盘磁盘磁盘磁盘磁盘磁盘磁盘磁盘磁盘磁盘磁盘';
  const { key } = await host.call('Volume.create', { sr, name, description: '', size: 1n, sharable: false });
  const inTerminal = async (environment: Readonly<Record<string, string>>): Promise<string> => {
    const command = `stty cols 80; ${commandLine('volume', 'ls')}`;
    const given = { ...host.environment, GFS2_SR_DEADLINE_MS: '50000', TERM: 'xterm', ...environment };
    return (await runProcess('script', ['-qec', command, '/dev/null'], '', given)).stdout.replaceAll(
      '\r',
      '',
    );
  };
  const coloured = await inTerminal({ NO_COLOR: '' });
  const plain = await inTerminal({ NO_COLOR: '1' });
  const json = (await runCommand(host, 'volume', 'ls', '--json')).stdout;
  await host.call('Volume.destroy', { sr, key });

  expect(coloured).toContain('\u001b[32mruns\u001b[0m');
  expect(coloured.replaceAll(/\p{Cc}\[\d+m/gu, '')).toBe(plain);
  for (const text of [plain, json]) expect(text.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\u202e]/u);
  expect(JSON.parse(json)).toContainEqual(expect.objectContaining({ uuid: key, name }));
  const line = plain.split('\n').find((each) => each.includes('evil')) ?? '';
  expect(line).toMatch(/^\?\]0;owned\?\?31m \?evil 磁+.*… {2}disk .* [0-9a-f]{8}$/);
  expect(line.length + (line.match(/\p{Script=Han}/gu) ?? []).length).toBeLessThanOrEqual(80);
});

it('answers for a storage that hangs, and for the others as well', async () => {
  const sr = crypto.randomUUID();
  const path = join(host.folder, 'hanging');
  mkdirSync(path);
  await host.call('SR.create', {
    uuid: sr,
    configuration: { provider: 'path', path },
    name: 'far',
    description: '',
  });
  await host.call('SR.attach', { configuration: { provider: 'path', path, sr_uuid: sr } });
  const storage = await FakeFilesystem.mount(path);
  storage.hang();
  try {
    const [{ exitCode, stdout }, listing] = await Promise.all([
      runWithin(10_000, host, '--json'),
      runWithin(10_000, host, 'volume', 'ls'),
    ]);
    expect(exitCode).toBe(0);
    const { srs, problems } = JSON.parse(stdout) as { srs: unknown[]; problems: unknown[] };
    expect(srs).toEqual([
      expect.objectContaining({ uuid: sr, state: 'silent', free: null, garbage: null }),
      expect.objectContaining({
        uuid: host.uuid,
        state: 'healthy',
        garbage: { toMerge: 1, longestChain: 3 },
      }),
    ]);
    expect(problems[0]).toMatchObject({ kind: 'storage', sr, sentence: expect.stringContaining(path) });
    expect(listing.exitCode).toBe(1);
    expect(listing.stdout).toContain('db01 data');
    expect(listing.stderr).toContain(sr);
  } finally {
    await storage.unmount();
  }
  await host.call('SR.detach', { sr });
});

it('is completed by bash, with the SRs of this host', () => {
  const script = join(installedRoot, 'usr/share/bash-completion/completions/gfs2-sr');
  const complete = (...words: readonly string[]): string => {
    const program = `. ${script}; COMP_WORDS=(gfs2-sr "$@"); COMP_CWORD=$#; _gfs2_sr; echo "\${COMPREPLY[*]}"`;
    const env = { ...process.env, ...host.environment };
    return execFileSync('bash', ['-c', program, 'bash', ...words], { env, encoding: 'utf8' }).trim();
  };
  expect(complete('vol')).toBe('volume');
  expect(complete('volume', '')).toBe('ls tree convert limit release');
  expect(complete('sr', 'repair', '')).toBe(host.uuid);
  expect(complete('sr', 'repair', host.uuid, '--y')).toBe('--yes');
  expect(complete('gc', 'run', '--rate', '')).toBe('');
});
