/** A pool of xapi, reached by ssh and `xe`. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { CommandFailure } from '../../vagrant/lib/errors.ts';
import { SshConnection } from '../../vagrant/lib/ssh.ts';
import { eventually } from '../../vagrant/scenarios/support/eventually.ts';
import type { Options } from './options.ts';

/** Seconds for one command, and for one wait. Emulated hosts are slow, and real ones boot slowly. */
export const within = 1200;

export type Fields = Readonly<Record<string, string | number>>;
export type Row = Readonly<Record<string, string>>;

export class Host {
  readonly uuid: string;
  readonly name: string;
  readonly ssh: SshConnection;

  constructor(uuid: string, name: string, ssh: SshConnection) {
    this.uuid = uuid;
    this.name = name;
    this.ssh = ssh;
  }

  /** Runs a script in sh, which stops at the first failure, and returns its output. */
  async sh(script: string, ...words: readonly string[]): Promise<string> {
    return await this.run(['sh', '-ec', script, 'sh', ...words]);
  }

  async run(command: readonly string[], seconds = within): Promise<string> {
    try {
      return (await this.ssh.exec(command, { timeout: seconds * 1000 })).stdout.trim();
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      const { stdout, stderr, exitCode } = error.result;
      const what = command[0] === 'sh' ? command[2]?.trim().split('\n')[0] : command.slice(0, 3).join(' ');
      throw new Error(`${this.name}: ${what}: ${`${stderr}\n${stdout}`.trim() || `exit code ${exitCode}`}`);
    }
  }

  /** Changes with each boot. */
  bootId(): Promise<string> {
    return this.run(['cat', '/proc/sys/kernel/random/boot_id'], 60);
  }
}

export class Pool implements AsyncDisposable {
  /** The coordinator at the time of the connection comes first. */
  hosts: readonly Host[] = [];
  /** The host on which `xe` runs. */
  entry: Host;
  /** Ends all commands after Ctrl-C. */
  readonly signal: AbortSignal | undefined;
  readonly #folder = mkdtempSync(join(tmpdir(), 'pool-test-'));

  private constructor({ pool, sshConfig }: Options, signal: AbortSignal | undefined) {
    const own = sshConfig === undefined ? '~/.ssh/config' : resolve(sshConfig);
    writeFileSync(join(this.#folder, 'config'), `Include "${own}"\nHost *\n  User root\n`);
    this.signal = signal;
    this.entry = new Host('', pool, this.#connection(pool));
  }

  static async connect(options: Options, signal?: AbortSignal): Promise<Pool> {
    const pool = new Pool(options, signal);
    try {
      await pool.#findHosts();
      return pool;
    } catch (error) {
      await pool[Symbol.asyncDispose]();
      throw error;
    }
  }

  xe(command: string, fields: Fields = {}, ...flags: readonly string[]): Promise<string> {
    const words = Object.entries(fields).map(([name, value]) => `${name}=${value}`);
    return this.entry.run(['xe', command, ...words, ...flags]);
  }

  /** The objects of a class that have these fields. */
  async list(kind: string, params: string, fields: Fields = {}): Promise<readonly Row[]> {
    return parseRecords(await this.xe(`${kind}-list`, { ...fields, params }));
  }

  async uuids(kind: string, fields: Fields = {}): Promise<readonly string[]> {
    return (await this.xe(`${kind}-list`, fields, '--minimal')).split(',').filter((uuid) => uuid !== '');
  }

  host(uuid: string | undefined): Host {
    const host = this.hosts.find((each) => each.uuid === uuid);
    if (host === undefined) throw new Error(`${uuid} is no host of the pool`);
    return host;
  }

  /** The next host, in a circle. */
  after(host: Host): Host {
    return this.hosts[(this.hosts.indexOf(host) + 1) % this.hosts.length] ?? host;
  }

  async coordinator(): Promise<Host> {
    return this.host((await this.list('pool', 'master'))[0]?.master);
  }

  onAll<T>(work: (host: Host) => Promise<T>): Promise<readonly T[]> {
    return Promise.all(this.hosts.map(work));
  }

  /** Makes `xe` run on a host whose xapi answers. */
  async findEntry(): Promise<void> {
    this.entry = await Promise.any(
      this.hosts.map(async (host) => {
        await host.run(['timeout', '50', 'xe', 'pool-list', '--minimal'], 60);
        return host;
      }),
    );
  }

  /** Waits until all hosts run and are enabled. */
  async whole(): Promise<void> {
    await eventually('all hosts are enabled', { within, every: 10 }, async () => {
      await this.onAll((host) => host.run(['test', '-e', '/var/run/xapi_init_complete.cookie'], 60));
      const enabled = await this.uuids('host', { enabled: 'true', 'host-metrics-live': 'true' });
      const missing = this.hosts.find(({ uuid }) => !enabled.includes(uuid));
      if (missing !== undefined) throw new Error(`${missing.name} is not`);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { ssh } of [this.entry, ...this.hosts]) await ssh.close().catch(() => {});
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #findHosts(): Promise<void> {
    const first = this.entry;
    await first.ssh.connect(20_000);
    const rows = await this.list('host', 'uuid,name-label,address');
    this.hosts = rows.map(({ uuid = '', 'name-label': name = '', address = '' }) => {
      return new Host(uuid, name, this.#connection(address));
    });
    const coordinator = await this.coordinator();
    this.hosts = [coordinator, ...this.hosts.filter((host) => host !== coordinator)];
    await first.ssh.close();
    this.entry = coordinator;
    await this.onAll(({ ssh }) => ssh.connect(20_000));
  }

  #connection(machine: string): SshConnection {
    const [sockets, configuration] = [this.#folder, join(this.#folder, 'config')];
    return new SshConnection({ machine, configuration, sockets, namespace: undefined, signal: this.signal });
  }
}

/** Reads the output of xe's list commands. */
export function parseRecords(text: string): readonly Row[] {
  return text
    .split(/\n\s*\n/)
    .map((record) => [...record.matchAll(/^ *(\S+) \([ A-Z]+\) *: ?(.*)$/gm)])
    .filter((lines) => lines.length > 0)
    .map((lines) => Object.fromEntries(lines.map(([, name = '', value = '']) => [name, value])));
}
