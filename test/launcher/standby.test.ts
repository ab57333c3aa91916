/** Processes that stand by for calls: a caller sees nothing of them but that it is quicker. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { linkTarget, processState, readLines, readText } from '../../src/proc.ts';
import { entryFile, installedRoot, volumePluginFolder } from '../support/installation.ts';
import { copyInstallation, volumeBundle } from '../support/installed-copy.ts';
import { long } from '../support/long.ts';
import { findStandby } from '../support/standby.ts';
import { type Ended, readAnswer, runProcess } from '../support/xapi.ts';

const request = '{"dbg":"test"}';
/** After a single call, a keeper ends in two seconds. After so many calls, it stays for almost a minute. */
const callsToStay = 5;

let folder: string;
let run: string;
let environment: Record<string, string>;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'standby-'));
  run = join(folder, 'run');
  mkdirSync(run);
  environment = { GFS2_SR_RUN_DIR: run, GFS2_SR_STANDBY: '' };
});
afterEach(async () => {
  for (const pid of [...keepers(), ...standing()])
    if (processState(pid) === 'T') process.kill(pid, 'SIGKILL');
  // A host that has no such folder any more keeps no processes.
  rmSync(folder, { recursive: true, force: true });
  await until(() => keepers().length === 0 && standing().length === 0);
});

function query(
  args: readonly string[] = ['--json'],
  input = request,
  more: Record<string, string> = {},
  root = installedRoot,
): Promise<Ended> {
  return runProcess(entryFile(volumePluginFolder, 'Plugin.query', root), args, input, {
    ...environment,
    ...more,
  });
}

const keepers = (): readonly number[] => findStandby(run).keepers;
const standing = (): readonly number[] => findStandby(run).takers.map(({ pid }) => pid);

const isAtWork = (pid: number): boolean => linkTarget(`/proc/${pid}/fd/0`)?.startsWith('/dev/null') === false;

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await new Promise((resolve) => setTimeout(resolve, 10));
}

/** Has a process stand by, for longer than it does after a single call; on a busy machine there may be one to spare. */
async function haveStandby(): Promise<readonly number[]> {
  for (let calls = 0; calls < callsToStay; calls++) expect((await query()).exitCode).toBe(0);
  return standing();
}

it('take one call after the other, whatever is answered', async () => {
  const [first] = await haveStandby();
  expect(readAnswer('Plugin.query', await query()).plugin).toBe('gfs2');
  expect(await query(['--json'], '{')).toMatchObject({
    exitCode: 1,
    stdout: expect.stringContaining('BadRequest'),
  });
  expect(await query([])).toMatchObject({
    exitCode: 2,
    stdout: '',
    stderr: expect.stringContaining('usage: Plugin.Query'),
  });
  expect(await query(['-h'])).toMatchObject({ exitCode: 0, stderr: '' });
  expect(standing()).toContain(first);
});

it('take a request and arguments of any length', async () => {
  await haveStandby();
  const ended = await query(['--json'], `{"dbg":${' '.repeat(2_000_000)}"test"}`);
  expect(readAnswer('Plugin.query', ended).plugin).toBe('gfs2');
  const words = Array.from({ length: 20 }, () => 'word '.repeat(10_000));
  expect(await query(words)).toMatchObject({
    exitCode: 2,
    stderr: expect.stringContaining('unrecognized arguments: word'),
  });
});

it('take many calls at the same time, without one for each', async () => {
  const answers = await Promise.all(Array.from({ length: 60 }, () => query()));
  for (const ended of answers) expect(readAnswer('Plugin.query', ended).plugin).toBe('gfs2');
  expect(keepers()).toHaveLength(1);
  expect(standing().length).toBeLessThan(answers.length / 2);
});

it('serve nobody who would find things otherwise', async () => {
  await haveStandby();
  const settings = join(folder, 'settings');
  writeFileSync(settings, 'required_cluster_stack = none\n');
  // One shell makes all calls, so that they share their namespaces.
  const script = `for _ in $(seq ${callsToStay}); do echo "$1" | "$0" --json >/dev/null; done; exec "$0" --json`;
  const calls = ['sh', '-c', script, entryFile(volumePluginFolder, 'Plugin.query'), request];
  for (const [more, wrapper] of [
    [{ GFS2_SR_SETTINGS_FILE: settings }, []],
    [{ PATH: `${folder}:${process.env.PATH}` }, []],
    [{}, ['unshare', '--mount']],
    [{}, ['prlimit', '--nofile=512']],
    [{}, ['sh', '-c', 'umask 077; exec "$@"', 'sh']],
  ] as const) {
    const before = keepers();
    const [command = '', ...args] = [...wrapper, ...calls];
    const ended = await runProcess(command, args, request, { ...environment, ...more });
    const { required_cluster_stack } = readAnswer('Plugin.query', ended);
    expect(required_cluster_stack).toEqual('GFS2_SR_SETTINGS_FILE' in more ? [] : ['corosync']);
    expect(keepers().filter((pid) => !before.includes(pid))).toHaveLength(1);
  }
});

describe('nothing of a call is there for the next one', () => {
  /** Says what it finds in its process, and leaves something of all kinds, and more where the call is named for it. */
  const leave = `
    var left;
    {
      const { openSync, readdirSync, readlinkSync, writeSync } = require('node:fs');
      const files = readdirSync('/proc/self/fd').filter((fd) => {
        try { return readlinkSync('/proc/self/fd/' + fd) === '/etc/passwd'; } catch { return false; }
      });
      const found = [left, globalThis.left, process.env.LEFT, process.cwd(), process.umask(), process.exitCode,
        process.listenerCount('SIGUSR2'), process.argv.length, files.length];
      writeSync(2, JSON.stringify({ pid: process.pid, found }) + '\\n');
      left = globalThis.left = process.env.LEFT = 'left';
      process.chdir('/tmp');
      process.umask(0o777);
      process.exitCode = 7;
      const megabyte = Buffer.alloc(2 ** 20, 1);
      process.on('SIGUSR2', () => megabyte);
      process.argv.push('--');
      if (process.argv.includes('descriptor')) openSync('/etc/passwd');
      if (process.argv.includes('timer')) setInterval(() => {}, 1e6);
      if (process.argv.includes('child')) {
        require('node:child_process').spawn('sh', ['-c', 'while [ -d "$0" ]; do sleep 0.1; done', process.env.GFS2_SR_RUN_DIR]);
      }
      if (process.argv.includes('signals')) {
        require('node:child_process').spawn('sh', ['-c', 'while kill -s CHLD $PPID; do sleep 0.001; done'], { stdio: 'ignore' }).unref();
      }
      if (process.argv.includes('error')) process.nextTick(() => { throw new Error('unexpected'); });
    }`;
  let root: string;
  beforeAll(() => {
    root = mkdtempSync(join(tmpdir(), 'standby-root-'));
    copyInstallation(root, leave);
  });
  afterAll(() => rmSync(root, { recursive: true, force: true }));

  async function call(word: string): Promise<{ readonly pid: number; readonly found: unknown }> {
    const { stderr } = await query([word], '', {}, root);
    return JSON.parse(stderr.split('\n')[0] ?? '') as { pid: number; found: unknown };
  }

  it('in a process that takes both', async () => {
    const calls = [];
    for (let count = 0; count < 10; count++) calls.push(await call('word'));
    for (const { found } of calls) expect(found).toEqual(calls[0]?.found);
    expect(new Set(calls.map(({ pid }) => pid)).size).toBeLessThan(calls.length / 2);
  });

  it('also while its children end, as the processes of disks do', async () => {
    const { pid, found } = await call('signals');
    for (let calls = 0; calls < 100; calls++) {
      expect((await call('further')).found).toEqual(found);
      // On a busy machine, a spare process can take the calls, and this one then ends after 20 s.
      if (calls < 5) expect(standing()).toContain(pid);
    }
  });

  it.each([
    ['leaves a descriptor behind', 'descriptor'],
    ['leaves a timer behind', 'timer'],
    ['leaves a child behind', 'child'],
    ['fails unexpectedly', 'error'],
  ])('for the process ends with one that %s', async (_what, word) => {
    const first = await call(word);
    const second = await call('other');
    expect(second.pid).not.toBe(first.pid);
    expect(second.found).toEqual(first.found);
  });

  it('for the process ends with one that was given secrets', async () => {
    await haveStandby();
    const configuration = { provider: 'iscsi', chapuser: 'user', chappassword: 'a secret' };
    const probe = entryFile(volumePluginFolder, 'SR.probe');
    const before = standing();
    const ended = await runProcess(
      probe,
      ['--json'],
      JSON.stringify({ dbg: 'test', configuration }),
      environment,
    );
    expect(ended.exitCode).toBe(1);
    await until(() => !before.some((pid) => standing().includes(pid)));
  });

  it('and so its memory does not grow', async () => {
    const { pid } = await call('first');
    for (let calls = 0; calls < 100; calls++) await call('further');
    expect(standing()).toContain(pid);
    const resident = (pid: number): number =>
      Number(/^VmRSS:\s+(\d+)/m.exec(readText(`/proc/${pid}/status`) ?? '')?.[1] ?? 0);
    await until(() => standing().every((pid) => resident(pid) < 90_000));
  });
});

describe.each([
  ['a process', standing],
  ['the one that keeps them', keepers],
])('when %s', (_what, find) => {
  it.each(['SIGSTOP', 'SIGKILL'] as const)('gets a %s, calls are answered', async (signal) => {
    await haveStandby();
    for (const pid of find()) process.kill(pid, signal);
    const answers = await Promise.all([query(), query(), query()]);
    for (const ended of answers) expect(readAnswer('Plugin.query', ended).plugin).toBe('gfs2');
  });
});

describe('a call that is at work', () => {
  /** Starts a call that waits for its request; answers when it has its process. */
  async function startCall(): Promise<{ readonly child: ChildProcess; readonly taker: number }> {
    const child = spawn(entryFile(volumePluginFolder, 'Plugin.query'), ['--json'], {
      env: { ...process.env, ...environment },
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    await until(() => standing().some(isAtWork));
    return { child, taker: standing().find(isAtWork) as number };
  }

  async function textOf(child: ChildProcess): Promise<string> {
    let text = '';
    child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
    });
    await once(child, 'close');
    return text;
  }

  it('is an answer in the format of the wire when its process is killed, and no other call is hurt', async () => {
    await haveStandby();
    const { child, taker } = await startCall();
    const others = [query(), query()];
    process.kill(taker, 'SIGKILL');
    expect(await textOf(child)).toContain('"RuntimeUnusable","The private runtime ended with status 137');
    expect(child.exitCode).toBe(1);
    for (const ended of await Promise.all(others)) {
      expect(readAnswer('Plugin.query', ended).plugin).toBe('gfs2');
    }
  });

  it('ends with its caller when that is told to', async () => {
    await haveStandby();
    const { child, taker } = await startCall();
    child.kill('SIGTERM');
    expect(await textOf(child)).toContain('ended with status 143');
    await until(() => !standing().includes(taker));
    expect(readAnswer('Plugin.query', await query()).plugin).toBe('gfs2');
  });

  it('does not matter to others when its caller is killed', async () => {
    await haveStandby();
    const { child } = await startCall();
    child.kill('SIGKILL');
    child.stdin?.end(request);
    expect(readAnswer('Plugin.query', await query()).plugin).toBe('gfs2');
  });
});

it('take calls also where another user claims the name of their socket', async () => {
  chmodSync(folder, 0o755);
  await haveStandby();
  const [keeper = 0] = keepers();
  const inode = /\d+/.exec(linkTarget(`/proc/${keeper}/fd/3`) ?? '')?.[0];
  const name = readLines('/proc/net/unix').find((line) => line.split(' ').includes(String(inode)));
  for (const pid of [keeper, ...standing()]) process.kill(pid, 'SIGKILL');
  await until(() => keepers().length === 0);
  const claim = `
import os, socket, sys
os.setresuid(65534, 65534, 65534)
place = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
try:
    place.bind(sys.argv[1].replace("@", "\\0", 1))
    place.listen()
except OSError:
    pass
print("tried", flush=True)
sys.stdin.read()`;
  const other = spawn('python3', ['-c', claim, name?.split(' ').at(-1) ?? '']);
  await once(other.stdout, 'data');
  expect(readAnswer('Plugin.query', await query()).plugin).toBe('gfs2');
  expect(keepers()).toHaveLength(1);
  other.stdin.end();
  await once(other, 'close');
});

describe('on a slow host', long, () => {
  const pause = (milliseconds: number): string =>
    `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${milliseconds});`;
  let root: string;
  let gate: string;
  let whileGate: string;
  beforeEach(() => {
    [root, gate] = [join(folder, 'root'), join(folder, 'gate')];
    whileGate = `while (require('node:fs').existsSync(${JSON.stringify(gate)}))`;
    writeFileSync(gate, '');
  });

  /** Installs a plugin that prints its process ID in each call. The arguments are code to run before each start and each call. */
  function install(atStart: string, atCall = ''): void {
    copyInstallation(root, `require('node:fs').writeSync(2, String(process.pid)); ${atCall}`);
    const program = join(root, 'usr/libexec/gfs2-iscsi-sr/standby.cjs');
    writeFileSync(program, `${atStart}\n${readText(program)}`);
  }

  it('they take the call that started their keeper, even if that start is slow', async () => {
    install(`${whileGate} ${pause(50)}`);
    const delay = [
      '-f',
      '-qq',
      '-o',
      '/dev/null',
      '-e',
      'trace=listen',
      '-e',
      'inject=listen:delay_enter=1s',
    ];
    const entry = entryFile(volumePluginFolder, 'Plugin.query', root);
    const call = runProcess('strace', [...delay, entry, '--json'], request, environment);
    await until(() => standing().length > 0);
    const [first] = standing();
    rmSync(gate);
    expect(await call).toMatchObject({ exitCode: 0, stderr: String(first) });
  });

  it('they take later calls after the first caller gave up', async () => {
    install(`${whileGate} ${pause(50)}`);
    const first = query(['--json'], request, {}, root);
    await until(() => standing().length > 0);
    const [slow] = standing();
    expect((await first).exitCode).toBe(0);
    rmSync(gate);
    expect((await query(['--json'], request, {}, root)).exitCode).toBe(0);
    expect(standing()).toContain(slow);
  });

  it('a caller waits longer for them while the processors are busy', async () => {
    install(`${whileGate} ${pause(50)}`);
    for (const _ of [...cpus(), 'one more']) {
      spawn('nice', ['-n', '19', 'sh', '-c', 'while [ -e "$0" ]; do :; done', gate], { stdio: 'ignore' });
    }
    const call = query(['--json'], request, {}, root);
    await until(() => standing().length > 0);
    const [slow] = standing();
    // On an idle host, the caller starts its own process after 10 s.
    await sleep(13_000);
    rmSync(gate);
    expect(await call).toMatchObject({ exitCode: 0, stderr: String(slow) });
  });

  it.each([
    // The loop allocates nothing, because a thread sleeps during parts of a garbage collection.
    ['computes, the next call waits for its process', 'for (let step = 0; step < 1e8; step++);', 1],
    ['sleeps, the next call gets another process', pause(50), 2],
  ])('while a call on the only processor %s', async (_what, work, processes) => {
    install(pause(2_000), `if (process.argv.includes('-h')) ${whileGate} ${work}`);
    const processor = /^Cpus_allowed_list:\s+(\d+)/m.exec(readText('/proc/self/status') ?? '')?.[1] ?? '0';
    const entry = entryFile(volumePluginFolder, 'Plugin.query', root);
    const call = (word: string): Promise<Ended> =>
      runProcess('taskset', ['-c', processor, entry, word], request, environment);
    const first = call('-h');
    await until(() => standing().some(isAtWork));
    const second = call('--json');
    await (processes === 1 ? sleep(5_000) : second);
    expect(standing()).toHaveLength(processes);
    rmSync(gate);
    expect(new Set([(await first).stderr, (await second).stderr]).size).toBe(processes);
  });
});

it('are of the version that is installed, and go with the plugin', async () => {
  const root = join(folder, 'root');
  copyInstallation(root);
  const call = (): Promise<Ended> => query(['--json'], request, {}, root);
  expect((await call()).exitCode).toBe(0);
  const [old = 0] = standing();
  writeFileSync(
    volumeBundle(root),
    'require("node:fs").writeSync(+process.env.GFS2_SR_ANSWER, "{}\\n"); process.exit(0);',
  );
  utimesSync(volumeBundle(root), 1, 1);
  expect(await call()).toMatchObject({ stdout: '{}\n', exitCode: 0 });
  await until(() => !standing().includes(old));
  rmSync(volumeBundle(root));
  expect((await call()).stdout).toContain('install gfs2-iscsi-sr again');
  await until(() => keepers().length === 0);
});
