/** A host that calls an installed datapath plugin as xapi does, with records of its own. */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect } from 'vitest';
import { posix } from '../../src/posix/index.ts';
import { linkTarget, listProcesses, processState, readText } from '../../src/proc.ts';
import type { CallName, Operation, Parameters, Result } from '../../src/smapi/interface.ts';
import { runInstalled } from '../support/calls.ts';
import { entryFile } from '../support/installation.ts';
import { CallFailed, type Ended, formatRequest, readAnswer, runProcess } from '../support/xapi.ts';

/** How to start the plugin. */
export interface CallOptions {
  readonly environment?: Readonly<Record<string, string>>;
  /** A command that runs the plugin, such as `unshare`. */
  readonly wrapper?: readonly string[];
}

/** One host: its state of this boot lies in a folder of its own. */
export class Host {
  readonly run: string;
  readonly #scheme: string;

  /** @param scheme the plugin's: `raw+file` or `qcow2+file`. */
  constructor(run: string, scheme = 'raw+file') {
    this.run = run;
    this.#scheme = scheme;
    mkdirSync(run, { recursive: true });
  }

  /** Runs a call as a process. */
  start<N extends CallName>(
    name: N,
    parameters: Omit<Parameters<N>, 'dbg'>,
    { environment = {}, wrapper = [] }: CallOptions = {},
  ): Promise<Ended> {
    const variables = { GFS2_SR_RUN_DIR: this.run, ...environment };
    const input = formatRequest(name, parameters);
    const [command, ...words] = wrapper;
    if (command === undefined) return runInstalled(this.#scheme, [name, '--json'], input, variables);
    const entry = entryFile(`datapath/${this.#scheme}`, name);
    return runProcess(command, [...words, entry, '--json'], input, variables);
  }

  /** Runs a call and reads its answer. */
  async call<N extends CallName>(
    name: N,
    parameters: Omit<Parameters<N>, 'dbg'>,
    options?: CallOptions,
  ): Promise<Result<N>> {
    return readAnswer(name, await this.start(name, parameters, options));
  }

  /** Runs a call that must fail, and gives its error. */
  async failure<N extends CallName>(
    name: N,
    parameters: Omit<Parameters<N>, 'dbg'>,
    options?: CallOptions,
  ): Promise<CallFailed> {
    const answer = await this.call(name, parameters, options).catch((error: unknown) => error);
    if (!(answer instanceof CallFailed)) throw new Error(`${name} did not fail: ${String(answer)}`);
    return answer;
  }

  /** Asks how a copy of a disk is, as xapi does, until it is complete or has failed. */
  async untilOver(operation: Operation): Promise<Result<'Data.stat'>> {
    for (;;) {
      const status = await this.call('Data.stat', { operation });
      if (status.complete || status.failed) return status;
      await sleep(20);
    }
  }

  /** The path of the disk's block device, as attach says. */
  async device(uri: string, domain = '1'): Promise<string> {
    const { implementations } = await this.call('Datapath.attach', { uri, domain });
    const found = implementations.find((each) => each[0] === 'BlockDevice');
    if (found?.[0] !== 'BlockDevice') throw new Error('attach gave no BlockDevice');
    return found[1].path;
  }

  /** The disk's NBD server, as attach says; QEMU's tools take it for a name of a file. */
  async socket(uri: string, domain = '1'): Promise<string> {
    const { implementations } = await this.call('Datapath.attach', { uri, domain });
    const found = implementations.find((each) => each[0] === 'Nbd');
    if (found?.[0] !== 'Nbd') throw new Error('attach gave no Nbd');
    return found[1].uri;
  }
}

/** The loop devices behind files below a folder. */
export function loopsBelow(folder: string): readonly string[] {
  const all = execFileSync('losetup', ['--list', '--noheadings', '--raw', '--output', 'NAME,BACK-FILE'], {
    encoding: 'utf8',
  });
  return all
    .split('\n')
    .map((line) => line.split(' '))
    .filter(([, file]) => file?.startsWith(`${folder}/`))
    .map(([name]) => name as string);
}

/**
 * Whether a loop device is mounted in the namespace of another test: that has a copy of all mounts that were there when it
 * began, and an unmount here does not reach it. Disks mount nothing, so the device was the storage of a test.
 */
function isMountedElsewhere(loop: string): boolean {
  const { rdev } = statSync(loop);
  const device = ` ${Math.floor(rdev / 256)}:${rdev % 256} `;
  const own = linkTarget('/proc/self/ns/mnt');
  return listProcesses().some(
    (pid) =>
      ![undefined, own].includes(linkTarget(`/proc/${pid}/ns/mnt`)) &&
      readText(`/proc/${pid}/mountinfo`)?.includes(device) === true,
  );
}

/** The processes of QEMU's that serve a disk of a host whose records are below a folder. */
export function diskProcesses(folder: string): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^[0-9]+$/.test(name))
    .map(Number)
    .filter((pid) => commandLine(pid).includes(`path=${folder}/`));
}

/** Kills these processes, and waits until they have ended. A process keeps its files for a moment after the signal. */
export async function killDiskProcesses(folder: string): Promise<void> {
  const pids = diskProcesses(folder);
  for (const pid of pids) process.kill(pid, 'SIGKILL');
  while (pids.some((pid) => ![undefined, 'Z'].includes(processState(pid)))) await sleep(5);
}

function commandLine(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}

/** A test's folder. */
export interface Folder {
  path: string;
  /** Undoes something, such as a mount, before the folder is removed; the last one first. */
  readonly undo: (() => void)[];
}

/** Gives every test a folder, and sees to it that a test leaves no loop device or process of a disk in it. */
export function useFolder(): Folder {
  const folder: Folder = { path: '', undo: [] };
  beforeEach(() => {
    folder.path = mkdtempSync(join(tmpdir(), 'datapath-'));
  });
  afterEach(async () => {
    for (const undo of folder.undo.splice(0).reverse()) undo();
    const list = () => ({
      loops: loopsBelow(folder.path).filter((loop) => !isMountedElsewhere(loop)),
      processes: diskProcesses(folder.path),
    });
    let left = list();
    // The kernel ends loop devices a moment after a lazy unmount, when no process has a file open there any more. A detach
    // does not wait for a process that needs long to end. On a busy disk, the kernel's writeback delays both.
    for (let look = 0; left.loops.length + left.processes.length > 0 && look < 900; look += 1) {
      await sleep(100);
      left = list();
    }
    for (const loop of left.loops) execFileSync('losetup', ['--detach', loop]);
    for (const pid of left.processes) process.kill(pid, 'SIGKILL');
    rmSync(folder.path, { recursive: true, force: true });
    expect(left).toEqual({ loops: [], processes: [] });
  });
  return folder;
}

/** Of flock(2). */
const [lockExclusively, doNotWait] = [2, 4];

/** Whether another process can have an image for itself now. */
export function isFree(image: string): boolean {
  const fd = openSync(image, 'r');
  try {
    return posix().flock(fd, lockExclusively | doNotWait) === 0;
  } finally {
    closeSync(fd);
  }
}

/** The loop device's attribute, from sysfs. */
export function loopAttribute(device: string, attribute: string): string {
  return readFileSync(`/sys/block/${device.replace('/dev/', '')}/${attribute}`, 'utf8').trim();
}
