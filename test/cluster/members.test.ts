/** Hosts that join a cluster, leave it and are lost, with a real corosync on each. */
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it, onTestFailed } from 'vitest';
import type { RunningCluster } from '../../cluster/members/members.ts';
import type { MembersRecord } from '../../cluster/members/record.ts';
import { long } from '../support/long.ts';
import {
  addressOf,
  type CorosyncNetwork,
  type HostProcess,
  startCorosyncNetwork,
} from './corosync-network.ts';

let open = new AsyncDisposableStack();
/** Milliseconds: many hosts start, one after the other. */
const timeout = 240_000;

afterEach(async () => {
  await open.disposeAsync();
  open = new AsyncDisposableStack();
});

class Host {
  readonly #network: CorosyncNetwork;
  readonly number: number;
  readonly #process: HostProcess;
  readonly #answers: AsyncIterator<string>;
  /** The last command and its answer. */
  #last = 'no command';

  constructor(network: CorosyncNetwork, number: number) {
    this.#network = network;
    this.number = number;
    const program = join(import.meta.dirname, 'member-host.ts');
    this.#process = network.spawn(number, process.execPath, [program]);
    this.#answers = createInterface({ input: this.#process.stdout })[Symbol.asyncIterator]();
    // A timeout does not say what the test has waited for.
    onTestFailed(() => console.error(`host${number}: ${this.#last}`));
  }

  /** What a command answers; fails as that does. */
  async run<Value>(command: string, ...args: readonly string[]): Promise<Value> {
    this.#last = `${command} has no answer`;
    this.#process.stdin.write(`${[command, ...args].join(' ')}\n`);
    const { value, done } = await this.#answers.next();
    if (done === true) throw new Error('the host has ended');
    this.#last = `${command} answered ${value}`;
    const answer = JSON.parse(value) as { readonly value: Value; readonly error?: string };
    if (answer.error !== undefined) throw new Error(answer.error);
    return answer.value;
  }

  /** The same, as soon as the host is in touch with the cluster. */
  async runInTouch<Value>(command: string, ...args: readonly string[]): Promise<Value> {
    for (;;) {
      try {
        return await this.run<Value>(command, ...args);
      } catch (error) {
        if (
          !/ClusterNotRunning|ClusterNotQuorate|DaemonSilent|gfs2-sr-pool\.service does not run|HostsOffline|lost meanwhile/.test(
            (error as Error).message,
          )
        )
          throw error;
        await sleep(1000);
      }
    }
  }

  /** Joins by an invitation of another host. */
  async join(other: Host, name = `host${this.number}`): Promise<void> {
    const invitation = await other.run<string>('invite');
    await this.run('join', addressOf(other.number), invitation, name);
    await this.#network.start(this.number);
  }

  /** The hosts for which its corosync is configured, as soon as that is so. */
  async hasMembers(...names: readonly string[]): Promise<void> {
    for (;;) {
      const { members, quorate } = await this.runInTouch<RunningCluster>('cluster');
      if (quorate && String(members.map(({ name }) => name)) === String(names)) return;
      await sleep(1000);
    }
  }
}

async function startHosts(count: number): Promise<{ network: CorosyncNetwork; hosts: readonly Host[] }> {
  const network = open.use(await startCorosyncNetwork(count, { members: 1 }));
  const hosts = Array.from({ length: count }, (_, index) => new Host(network, index + 1));
  const nodes = [{ id: 1, name: 'host1', addresses: [addressOf(1)] }];
  const record: MembersRecord = { revision: 1, lastId: 1, name: 'test', token: 1000, nodes };
  await hosts[0]?.run('begin', JSON.stringify(record));
  return { network, hosts };
}

it(
  'hosts join by invitations, also at the same time, and leave; no number is given twice',
  async () => {
    const { network, hosts } = await startHosts(4);
    const [first, second, third, fourth] = hosts as [Host, Host, Host, Host];
    await second.join(first);
    await Promise.all([third.join(first), fourth.join(first)]);
    await network.settled([1, 2, 3, 4]);
    for (const host of hosts) {
      const { nodes } = await host.run<MembersRecord>('record');
      expect(nodes.map(({ id }) => id)).toEqual([1, 2, 3, 4]);
      await host.hasMembers(...nodes.map(({ name }) => name));
    }

    await second.runInTouch('leave');
    await network.kill(2, 'SIGTERM');
    await first.hasMembers(...(await first.run<MembersRecord>('record')).nodes.map(({ name }) => name));
    await second.join(third);
    const { nodes } = await third.run<MembersRecord>('record');
    expect(nodes.map(({ id }) => id)).toEqual([1, 3, 4, 5]);
  },
  timeout,
);

it(
  'a lost host is removed, also where whoever does that dies, and one that was away learns of it',
  async () => {
    const { network, hosts } = await startHosts(4);
    const [first, second, third, fourth] = hosts as [Host, Host, Host, Host];
    await second.join(first);
    await third.join(second);
    await fourth.join(second);
    await network.settled([1, 2, 3, 4]);
    await expect(first.runInTouch('remove', 'host3')).rejects.toThrow(
      'HostOnline: host3 is there; run on it: gfs2-sr cluster leave',
    );
    await expect(first.run('remove', 'host9')).rejects.toThrow('no host named host9; it has host1, host2,');
    await network.kill(3);
    await network.settled([1, 2, 4]);
    await expect(first.runInTouch('remove-and-die', 'host3')).rejects.toThrow('the host has ended');
    // As systemd does.
    new Host(network, 1);
    for (const host of [second, fourth]) await host.hasMembers('host1', 'host2', 'host4');

    await network.kill(4);
    await network.settled([1, 2]);
    await expect(
      second.run('invite').then((text) => third.run('join', addressOf(2), String(text), 'host4')),
    ).rejects.toThrow(
      'NameTaken: The cluster has a host named host4; if this one takes its place, run gfs2-sr cluster replace host4',
    );
  },
  timeout,
);

async function changeAtOnce(changes: number): Promise<void> {
  const { hosts } = await startHosts(2);
  const [first, second] = hosts as [Host, Host];
  await second.join(first);
  await second.runInTouch('count', '1');
  await Promise.all(hosts.map((host) => host.run('count', String(changes))));
  const records = await Promise.all(hosts.map((host) => host.run<MembersRecord>('record')));
  const lastId = 2 + 1 + 2 * changes;
  expect(records.map((record) => record.lastId)).toEqual([lastId, lastId]);
}

it('of 100 changes at the same time none is lost', () => changeAtOnce(50), timeout);
it('of 1000 changes at the same time none is lost', { ...long, timeout }, () => changeAtOnce(500));

it(
  'an invitation is for one host, and nobody else is heard',
  async () => {
    const { hosts } = await startHosts(3);
    const [first, second, third] = hosts as [Host, Host, Host];
    const invitation = await first.run<string>('invite');
    const join = ['join', addressOf(1)] as const;
    await expect(second.run(...join, invitation.replace(/.$/, ''), 'host2')).rejects.toThrow(
      'InvalidInvitation',
    );
    const other = `${invitation.slice(0, 4)}${Buffer.alloc(18).toString('base64url')}`;
    await expect(second.run(...join, other, 'host2')).rejects.toThrow(
      `InvitationUnknown: ${addressOf(1)} does not know this invitation`,
    );
    await second.run(...join, invitation, 'host2');
    // Its answer may have been lost.
    const again = await second.run<{ nodes: readonly unknown[] }>(...join, invitation, 'host2');
    expect(again.nodes).toHaveLength(2);
    await expect(third.run(...join, invitation, 'host3')).rejects.toThrow('InvitationUsed');
  },
  timeout,
);

it(
  'hosts that have lost the others for good go on when they are told to, few or many, and take them back',
  async () => {
    const { network, hosts } = await startHosts(3);
    const [first, second, third] = hosts as [Host, Host, Host];
    await second.join(first);
    await third.join(first);
    await network.settled([1, 2, 3]);
    for (const lost of [[2, 3], [3]]) {
      await Promise.all([1, 2, 3].map((host) => network.kill(host)));
      const left = [1, 2, 3].filter((host) => !lost.includes(host));
      await Promise.all(left.map((host) => network.start(host)));
      await network.settled(left);
      expect((await first.run<RunningCluster>('cluster')).quorate).toBe(false);
      await first.run('unblock');
      for (const host of left) await hosts[host - 1]?.hasMembers('host1', 'host2', 'host3');
      await Promise.all(lost.map((host) => network.start(host)));
      await network.settled([1, 2, 3]);
      for (const host of hosts) await host.hasMembers('host1', 'host2', 'host3');
    }
  },
  timeout,
);
