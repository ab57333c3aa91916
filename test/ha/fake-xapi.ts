/** A fake of xapi as the caller of the installed scripts, on hosts with real monitors, a real corosync and a real target. */
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { stackFolder } from '../../cluster/ha/stack.ts';
import { addressOf, type CorosyncNetwork, startCorosyncNetwork } from '../cluster/corosync-network.ts';
import { MonitorProcess, startArray } from '../cluster/monitor-process.ts';
import { installedRoot } from '../support/installation.ts';
import type { Ended } from '../support/xapi.ts';
import { type LivesetHost, parseLiveset, uuidOf } from './liveset.ts';

const numbers = [1, 2, 3];

/** Repeats a check until it passes. */
export function eventually<T>(check: () => Promise<T>): Promise<T> {
  return vi.waitFor(check, { timeout: 150_000, interval: 500 });
}

export class FakeXapi {
  readonly number: number;
  readonly #network: CorosyncNetwork;
  readonly #port: string;
  #monitor: MonitorProcess | undefined;

  constructor(network: CorosyncNetwork, number: number, port: string) {
    this.#network = network;
    this.number = number;
    this.#port = port;
  }

  get monitor(): MonitorProcess {
    if (this.#monitor === undefined) throw new Error('The host has not booted.');
    return this.#monitor;
  }

  /** Runs a script with PATH as its only variable. */
  script(name: string, ...args: readonly string[]): Promise<Ended> {
    return this.#network.exec(this.number, 'env', [
      '-i',
      'PATH=/usr/bin',
      join(installedRoot, stackFolder, name),
      ...args,
    ]);
  }

  /** Runs a script that must succeed. */
  async call(name: string, ...args: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.script(name, ...args);
    expect({ name, exitCode, stderr }).toEqual({ name, exitCode: 0, stderr: '' });
    return stdout.trimEnd();
  }

  async liveset(): Promise<readonly LivesetHost[]> {
    return parseLiveset(await this.call('ha_query_liveset'), this.number);
  }

  /** The hosts for which this host's liveset has a flag. */
  async hostsWith(flag: keyof LivesetHost): Promise<readonly number[]> {
    return (await this.liveset()).filter((host) => host[flag]).map(({ id }) => id);
  }

  /** The scripts of a shutdown, and of `xe host-emergency-ha-disable`. */
  async stopHa(): Promise<void> {
    for (const name of ['ha_disarm_fencing', 'ha_stop_daemon', 'ha_set_excluded']) await this.call(name);
  }

  async shell(command: string, ...args: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.#network.exec(this.number, 'sh', [
      '-c',
      command,
      'sh',
      ...args,
    ]);
    if (exitCode !== 0) throw new Error(stderr);
    return stdout;
  }

  async restartMonitor(): Promise<void> {
    await this.#monitor?.kill();
    this.#monitor = new MonitorProcess(
      this.#network,
      this.number,
      this.#port,
      numbers.length,
      uuidOf(this.number),
    );
  }

  async powerOff(): Promise<void> {
    await this.monitor.kill();
    await this.#network.kill(this.number);
  }

  /** @param isEnabled xapi detaches no SR with protected VMs from an enabled host, as at `poweroff`. */
  async shutDown({ isEnabled = false } = {}): Promise<void> {
    expect(await this.hostsWith('statefile_access')).toContain(this.number);
    await this.stopHa();
    expect(await this.script('ha_query_liveset')).toMatchObject({ exitCode: 14 });
    if (!isEnabled) {
      for (const scsiId of ['lun1', 'lun2']) await this.monitor.ask({ call: 'release', scsiId });
      // xapi-domains.service repeats them.
      await this.stopHa();
    }
    await this.monitor.ask('shut down');
    await this.powerOff();
  }

  /** Starts the cluster. The heartbeat SR is not attached yet. */
  async boot(): Promise<void> {
    await this.shell('rm -rf /run/gfs2-iscsi-sr && cat /proc/sys/kernel/random/uuid > /run/boot');
    if (this.#monitor !== undefined) await this.#network.start(this.number);
    await this.restartMonitor();
  }

  async join(): Promise<void> {
    await this.monitor.guard();
    await this.call('ha_start_daemon');
  }
}

export interface FakeHaPool extends AsyncDisposable {
  readonly network: CorosyncNetwork;
  readonly hosts: readonly [FakeXapi, FakeXapi, FakeXapi];
  /** The first half of `xe pool-ha-enable`. */
  configure(): Promise<void>;
  /** The whole of it, with host 1 as the coordinator. */
  enable(): Promise<void>;
}

export async function startFakeHaPool({ links = 1 } = {}): Promise<FakeHaPool> {
  await using open = new AsyncDisposableStack();
  // A busy machine must not make corosync lose a host.
  const network = open.use(await startCorosyncNetwork(numbers.length, { token: 3_000, links }));
  const port = await startArray(network);
  const hosts = numbers.map((number) => new FakeXapi(network, number, port)) as [
    FakeXapi,
    FakeXapi,
    FakeXapi,
  ];
  await Promise.all(hosts.map((host) => host.boot().then(() => host.monitor.guard())));
  const configure = async (): Promise<void> => {
    const generation = crypto.randomUUID();
    for (const host of hosts)
      await host.shell('echo "$1" > /run/xhad.conf', xhadConf(generation, host.number));
    await hosts[0].call('ha_set_pool_state', 'init');
  };
  const enable = async (): Promise<void> => {
    await configure();
    await Promise.all(hosts.map((host) => host.call('ha_start_daemon')));
    expect(await hosts[0].call('ha_propose_master')).toBe('TRUE');
    for (const host of hosts)
      await eventually(async () => expect(await host.hostsWith('master')).toEqual([1]));
  };
  return Object.assign(open.move(), { network, hosts, configure, enable });
}

function xhadConf(generation: string, self: number): string {
  const hosts = numbers.map(
    (host) => `<host>\n<HostID>${uuidOf(host)}</HostID>\n<IPaddress>${addressOf(host)}</IPaddress>\n</host>`,
  );
  return `<?xml version="1.0" encoding="utf-8"?>
<xhad-config version="1.0">
  <common-config>
    <GenerationUUID>
      ${generation}
    </GenerationUUID>
    ${hosts.join('\n')}
    <parameters><HeartbeatTimeout>10</HeartbeatTimeout></parameters>
  </common-config>
  <local-config><localhost><HostID>${uuidOf(self)}</HostID></localhost></local-config>
</xhad-config>`;
}
