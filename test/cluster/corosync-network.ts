/**
 * Real corosyncs on one machine, each on a host of its own: a network and mounts that nobody else has, and a cable to a switch
 * that has no other. None of it is installed, and none of it outlives this process, however that ends.
 */
import { type ChildProcess, type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import type { ClusterConfiguration } from '../../cluster/configuration.ts';
import { formCorosyncConf } from '../../cluster/corosync-conf.ts';
import { type Ended, runProcess } from '../support/xapi.ts';
import { Corosync, hasEnded } from './corosync.ts';

/** Where whatever runs on host 0, which has no corosync, is reached by all others. */
export const storageAddress = '198.51.100.254';

/** The corosync.conf of a host, for itself. */
export const corosyncConf = '/run/corosync.conf';

/** A program on a host; its process id is the program's own. */
export type HostProcess = ChildProcessByStdio<Writable, Readable, null>;

/** Hosts are numbered from 1, which is also their number in corosync. */
export interface CorosyncNetwork extends AsyncDisposable {
  /** Corosync's token timeout, in milliseconds. */
  readonly token: number;
  /** Starts a program, which finds libcpg and corosync's tools, and whose errors are this process's. */
  spawn(host: number, command: string, args: readonly string[]): HostProcess;
  /** Runs one to its end, such as `corosync-quorumtool`, which is not installed either. */
  exec(host: number, command: string, args: readonly string[]): Promise<Ended>;
  /** Pulls a host's cable. */
  cut(host: number): Promise<void>;
  heal(host: number): Promise<void>;
  /** Ends a host's corosync, by SIGKILL unless said otherwise. */
  kill(host: number, signal?: 'SIGKILL' | 'SIGTERM'): Promise<void>;
  /** Starts it again. */
  start(host: number): Promise<void>;
  /** Lets a host's corosync hang (SIGSTOP), and go on. */
  stop(host: number): void;
  continue(host: number): void;
  /** Waits until the corosyncs of these hosts, and of no others, see each other. */
  settled(hosts: readonly number[]): Promise<void>;
}

const build = join(import.meta.dirname, '../../build');
const debian = join(build, 'debian-root');
/** What a program of the machine needs to use libcpg; all else it has itself. */
const libcpg = ['libcpg.so.4', 'libqb.so.100', 'libcorosync_common.so.4'];

/**
 * @param token milliseconds without a sign of life until a host counts as lost.
 * @param members how many of the hosts are in the cluster, and run corosync; all unless given.
 * @param links 2 lets corosync use the storage's network, too.
 */
export async function startCorosyncNetwork(
  count: number,
  { token = 1000, members = count, links = 1 } = {},
): Promise<CorosyncNetwork> {
  const network = new Network(count, token, members, links);
  try {
    await network.build();
  } catch (error) {
    await network[Symbol.asyncDispose]();
    throw error;
  }
  return network;
}

class Network implements CorosyncNetwork {
  readonly #folder = mkdtempSync(join(tmpdir(), 'corosync-network-'));
  readonly #processes = new Set<ChildProcess>();
  readonly #corosyncs = new Map<number, Corosync>();
  readonly #hosts: readonly number[];
  readonly token: number;
  readonly #links: number;
  readonly #members: readonly number[];
  /** Processes whose namespaces are those of the switch (0) and of the hosts. */
  readonly #places: ChildProcess[] = [];

  constructor(count: number, token: number, members: number, links: number) {
    this.#hosts = Array.from({ length: count }, (_, index) => index + 1);
    this.#members = this.#hosts.slice(0, members);
    this.token = token;
    this.#links = links;
  }

  async build(): Promise<void> {
    const libraries = join(this.#folder, 'libraries');
    mkdirSync(libraries);
    for (const name of libcpg) symlinkSync(library(name), join(libraries, name));
    const programs = join(this.#folder, 'programs');
    mkdirSync(programs);
    for (const name of ['corosync-cmapctl', 'corosync-quorumtool', 'corosync-cfgtool']) {
      const [loader, args] = carried(name, []);
      writeFileSync(join(programs, name), `#!/bin/sh\nexec ${[loader, ...args].join(' ')} "$@"\n`, {
        mode: 0o755,
      });
    }
    const mounts = [
      ...['/run', '/var/lib', '/dev/shm'].map((folder) => `mount -t tmpfs tmpfs ${folder}`),
      'mkdir /var/lib/corosync',
      'ip link set lo up',
    ];
    this.#places.push(
      await this.#openPlace([
        'ip link set lo up',
        'ip link add switch type bridge',
        'ip link set switch up',
        // A network of its own for storage, which is never cut.
        'ip link add storage type bridge',
        `ip address add ${storageAddress}/24 dev storage`,
        'ip link set storage up',
      ]),
    );
    for (const host of this.#hosts) {
      const place = await this.#openPlace(mounts);
      this.#places.push(place);
      await this.#configure(0, `ip link add port${host} type veth peer name eth0 netns ${place.pid}`);
      await this.#configure(0, `ip link set port${host} master switch up`);
      await this.#configure(host, `ip address add ${addressOf(host)}/24 dev eth0`);
      await this.#configure(host, 'ip link set eth0 up');
      await this.#configure(0, `ip link add storage${host} type veth peer name eth1 netns ${place.pid}`);
      await this.#configure(0, `ip link set storage${host} master storage up`);
      await this.#configure(host, `ip address add ${secondAddressOf(host)}/24 dev eth1`);
      await this.#configure(host, 'ip link set eth1 up');
      writeFileSync(`/proc/${place.pid}/root${corosyncConf}`, this.#configuration());
    }
    await Promise.all(this.#members.map((host) => this.start(host)));
    await this.settled(this.#members);
  }

  spawn(host: number, command: string, args: readonly string[]): HostProcess {
    const child = spawn(...this.#inside(host, command, args), {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: {
        ...process.env,
        TMPDIR: this.#folder,
        LD_LIBRARY_PATH: join(this.#folder, 'libraries'),
        PATH: `${join(this.#folder, 'programs')}:${process.env.PATH}`,
      },
    });
    return this.#keep(child);
  }

  exec(host: number, command: string, args: readonly string[]): Promise<Ended> {
    return runProcess(...this.#inside(host, ...carried(command, args)), '');
  }

  cut(host: number): Promise<void> {
    return this.#configure(0, `ip link set port${host} down`);
  }

  heal(host: number): Promise<void> {
    return this.#configure(0, `ip link set port${host} up`);
  }

  async start(host: number): Promise<void> {
    const corosync = new Corosync(this.#inside(host, ...carried('corosync', ['-f', '-c', corosyncConf])));
    this.#keep(corosync.process);
    this.#corosyncs.set(host, corosync);
    await corosync.settled();
  }

  async kill(host: number, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    await this.#corosync(host).kill(signal);
  }

  stop(host: number): void {
    this.#corosync(host).process.kill('SIGSTOP');
  }

  continue(host: number): void {
    this.#corosync(host).process.kill('SIGCONT');
  }

  async settled(hosts: readonly number[]): Promise<void> {
    await Promise.all(hosts.map((host) => this.#corosync(host).settled(hosts)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const left = [...this.#processes].filter((child) => !hasEnded(child));
    await Promise.all(
      left.map((child) => {
        const exit = once(child, 'exit');
        child.kill('SIGKILL');
        return exit;
      }),
    );
    rmSync(this.#folder, { recursive: true });
  }

  #corosync(host: number): Corosync {
    const corosync = this.#corosyncs.get(host);
    if (corosync === undefined) throw new Error(`There is no host ${host}.`);
    return corosync;
  }

  /** Namespaces with whatever a script does in them; they are there as long as a process is. */
  async #openPlace(script: readonly string[]): Promise<ChildProcess> {
    const lines = ['set -e', ...script, 'echo ready', 'exec cat'].join('\n');
    const args = ['--mount', '--net', '--propagation', 'private', 'sh', '-c', lines];
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', 'unshare', ...args], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#keep(child);
    const [first] = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
    if (String(first) !== 'ready\n')
      throw new Error('This machine gives no network of its own; run it as root.');
    return child;
  }

  /**
   * A command line that runs another one in a host, or the switch, and dies with this process. It has the priority of the monitor's unit,
   * because other tests would otherwise delay heartbeats.
   */
  #inside(place: number, command: string, args: readonly string[]): [string, string[]] {
    const target = `--target=${this.#places[place]?.pid}`;
    const enter = ['nice', '-n', '-10', 'nsenter', target, '--mount', '--net'];
    return ['setpriv', ['--pdeathsig', 'KILL', ...enter, command, ...args]];
  }

  async #configure(place: number, command: string): Promise<void> {
    const [name = '', ...args] = command.split(' ');
    const { exitCode, stderr } = await runProcess(...this.#inside(place, name, args), '');
    if (exitCode !== 0) throw new Error(`${command}: ${stderr}`);
  }

  #keep<Child extends ChildProcess>(child: Child): Child {
    this.#processes.add(child);
    child.on('exit', () => this.#processes.delete(child));
    return child;
  }

  #configuration(): string {
    const nodes = this.#members.map((id) => ({
      id,
      name: `host${id}`,
      addresses: [addressOf(id), secondAddressOf(id)].slice(0, this.#links),
    }));
    return formTestConf({ name: 'test', token: this.token, nodes });
  }
}

/** That of a real cluster, but for the encryption, whose library corosync seeks where it is installed. */
export function formTestConf(parts: Pick<ClusterConfiguration, 'name' | 'token' | 'nodes'>): string {
  const real = formCorosyncConf({ ...parts, key: new Uint8Array(), fencing: [] });
  const plain = real.replace(/^ *crypto_.*\n/gm, '').replace('to_stderr: no', 'to_stderr: yes');
  // It is one of many on this machine, and no more important than they.
  return `${plain}system {\n  sched_rr: no\n  move_to_root_cgroup: no\n}\n`;
}

/** Where a host is reached by the others. */
export function addressOf(host: number): string {
  return `192.0.2.${host}`;
}

function secondAddressOf(host: number): string {
  return `198.51.100.${host}`;
}

/** A program of the unpacked packages, by their own loader; any other as it is. */
function carried(command: string, args: readonly string[]): [string, string[]] {
  const [program] = globSync(join(debian, 'usr/sbin', command));
  if (program === undefined) return [command, [...args]];
  const [loader = ''] = globSync(join(debian, 'lib64/ld-linux*'));
  return [loader, ['--inhibit-cache', '--library-path', libraryFolders().join(':'), program, ...args]];
}

function libraryFolders(): readonly string[] {
  return globSync([join(debian, 'lib/*-linux-gnu'), join(debian, 'usr/lib/*-linux-gnu')]);
}

function library(name: string): string {
  const [found] = globSync(libraryFolders().map((folder) => join(folder, name)));
  if (found === undefined) throw new Error(`No Debian package that is carried has ${name}.`);
  return found;
}
