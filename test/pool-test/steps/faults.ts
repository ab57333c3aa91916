/** The faults of docs/high-availability.md, under a protected guest. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { mustRunOnHost } from '../../../vagrant/lib/host-command.ts';
import { eventually } from '../../../vagrant/scenarios/support/eventually.ts';
import { LostData } from '../counts.ts';
import type { Guest } from '../guest.ts';
import { type Host, within } from '../pool.ts';
import type { Stage } from '../stage.ts';
import { needsTwoHosts, type Step } from '../step.ts';
import { healthy } from './install.ts';

/** Marks the firewall rules that cut a network. They are not saved, so a reset removes them. */
const cutChain = 'GFS2-POOL-TEST';

const lacks: Step['lacks'] & {} = (options, hosts) =>
  options.power === undefined ? 'needs POWER' : needsTwoHosts(options, hosts);

async function power({ options }: Stage, state: 'off' | 'on', host: Host): Promise<void> {
  await mustRunOnHost(undefined, 'sh', ['-c', `${options.power} "$@"`, 'sh', state, host.name], {
    timeout: 300_000,
  });
  await host.ssh.close();
}

/** Drops the packets between a host and some addresses. ssh goes on. */
async function cut(host: Host, addresses: readonly string[]): Promise<void> {
  await host.sh(
    `iptables -w -N ${cutChain}
    for address; do iptables -w -A ${cutChain} -s $address -j DROP; iptables -w -A ${cutChain} -d $address -j DROP; done
    for chain in sport dport; do iptables -w -I ${cutChain} -p tcp --$chain 22 -j RETURN; done
    for chain in INPUT OUTPUT; do iptables -w -I $chain -j ${cutChain}; done`,
    ...addresses,
  );
}

export async function uncut(host: Host): Promise<void> {
  await host.sh(`iptables -w -S ${cutChain} > /dev/null 2>&1 || exit 0
    for chain in INPUT OUTPUT; do iptables -w -D $chain -j ${cutChain} || true; done
    iptables -w -F ${cutChain}; iptables -w -X ${cutChain}`);
}

const array = ({ options }: Stage): readonly string[] =>
  options.portals.split(',').map((portal) => portal.replace(/:\d+$/, ''));

async function peers({ pool }: Stage, host: Host): Promise<readonly string[]> {
  const pifs = await pool.list('pif', 'host-uuid,IP');
  return pifs.flatMap(({ 'host-uuid': uuid, IP }) => (uuid !== host.uuid && IP ? [IP] : []));
}

/** Starts a script that may never return. */
async function fire(host: Host, script: string): Promise<void> {
  await host.sh('setsid sh -c "sleep 1; $1" < /dev/null > /dev/null 2>&1 &', script);
}

/** The guest, with high availability. */
async function protect(stage: Stage): Promise<Guest> {
  const { pool, options } = stage;
  const guest = await stage.guest();
  if ((await pool.uuids('pool', { 'ha-enabled': 'true' })).length === 0)
    await pool.xe('pool-ha-enable', {
      'heartbeat-sr-uuids': await stage.sr(),
      'ha-config:timeout': options.haTimeout,
    });
  await guest.xe('vm-param-set', { 'ha-restart-priority': 'restart' });
  return guest;
}

/** Waits until the guest runs in a new domain, or on another host, and has all its data. */
async function restarted({ pool }: Stage, guest: Guest): Promise<void> {
  const before = guest.counts.get('xvda')?.writer;
  const lost = await eventually('the guest runs again', { within, every: 5 }, async () => {
    await pool.findEntry();
    await (await guest.running()).host.run(['true'], 10);
    try {
      assert.notEqual((await guest.check(0)).writer, before, 'It has not restarted.');
      return undefined;
    } catch (error) {
      if (error instanceof LostData) return error;
      throw error;
    }
  });
  if (lost !== undefined) throw lost;
}

/** Undoes cuts and power cuts, also after a failure. */
async function restore(stage: Stage, off: readonly Host[]): Promise<void> {
  for (const host of off) await power(stage, 'on', host);
  await stage.pool.onAll((host) =>
    eventually(`${host.name} answers`, { within, every: 10 }, () => uncut(host)),
  );
  await stage.recovered();
  await healthy(stage);
}

interface Fault {
  readonly name: string;
  readonly title: string;
  readonly onCoordinator?: boolean;
  /** Of two hosts that lose each other, either may win. */
  readonly isSplit?: boolean;
  /** Undefined for a power cut. */
  readonly cause?: (stage: Stage, host: Host) => Promise<void>;
}

/** A fault of the guest's host. That host must be the only one that is reset. */
function losesHost({ name, title, onCoordinator, isSplit, cause }: Fault): Step {
  async function run(stage: Stage): Promise<string> {
    const { pool } = stage;
    const guest = await protect(stage);
    const coordinator = await pool.coordinator();
    const victim = onCoordinator ? coordinator : pool.after(coordinator);
    await guest.moveTo(victim);
    const boots = await pool.onAll((host) => host.bootId());
    const reset = async (): Promise<readonly Host[]> => {
      const now = await pool.onAll((host) => host.bootId());
      return pool.hosts.filter((_, index) => now[index] !== boots[index]);
    };
    const eitherWins = isSplit === true && pool.hosts.length === 2;
    await guest.check();
    const fences = (): Promise<readonly string[]> =>
      pool.uuids('message', { name: 'GFS2_HOST_FENCED', 'obj-uuid': victim.uuid });
    const earlierFences = await fences();
    const start = performance.now();
    let remark = 'a host was reset';
    try {
      await (cause === undefined ? power(stage, 'off', victim) : cause(stage, victim));
      if (eitherWins) {
        await eventually('a host is reset', { within, every: 10 }, async () =>
          assert.notDeepEqual(await reset(), []),
        );
      }
      if (!eitherWins || (await reset()).includes(victim)) {
        await restarted(stage, guest);
        remark = `runs again after ${Math.round((performance.now() - start) / 1000)} s`;
      }
    } finally {
      await restore(stage, cause === undefined ? [victim] : []);
    }
    await guest.check();
    // A host that resets itself can be back before its fence has ended.
    if (cause === undefined)
      assert.ok((await fences()).length > earlierFences.length, 'xapi has no message about the fence.');
    const names = (await reset()).map((host) => host.name);
    assert.ok(
      names.length === 1 && (eitherWins || names[0] === victim.name),
      `Reset: ${names.join(', ') || 'no host'}.`,
    );
    return remark;
  }
  return { name, title: `HA: ${title}`, lacks, run };
}

/** An event after which the guest must not restart, and no host may be reset. */
function keepsGuest(name: string, title: string, event: (stage: Stage) => Promise<unknown>): Step {
  async function run(stage: Stage): Promise<void> {
    const guest = await protect(stage);
    const boots = await stage.pool.onAll((host) => host.bootId());
    await guest.undisturbed(async () => {
      try {
        await event(stage);
        // A host whose lease has ended resets itself within this time.
        await sleep((stage.options.haTimeout + 35) * 1000);
      } finally {
        await restore(stage, []);
      }
    });
    assert.deepEqual(await stage.pool.onAll((host) => host.bootId()), boots, 'A host was reset.');
  }
  return { name, title: `HA: ${title}`, lacks, run };
}

async function coldStart(stage: Stage): Promise<void> {
  const { pool } = stage;
  const guest = await protect(stage);
  const coordinator = await pool.coordinator();
  const survivor = pool.after(coordinator);
  await guest.check();
  await pool.onAll((host) => power(stage, 'off', host));
  try {
    for (const host of pool.hosts) if (host !== coordinator) await power(stage, 'on', host);
    await eventually('cluster unblock', { within, every: 10 }, () =>
      survivor.run(['gfs2-sr', 'cluster', 'unblock', '--yes']),
    );
    await restarted(stage, guest);
  } finally {
    await restore(stage, [coordinator]);
  }
}

export async function disableHa({ pool }: Stage): Promise<void> {
  if ((await pool.uuids('pool', { 'ha-enabled': 'true' })).length > 0) await pool.xe('pool-ha-disable');
}

/**
 * Reaches all processes of the units, because the main process of the monitor's unit is only its launcher. Each unit needs its own
 * command: systemd 219 ignores all but the first.
 */
const signal = (name: string, ...units: readonly string[]): string =>
  units.map((unit) => `systemctl kill --signal=${name} ${unit}`).join('; ');

export const faults: readonly Step[] = [
  losesHost({ name: 'power-member', title: 'power cut of a member' }),
  losesHost({ name: 'power-coordinator', title: 'power cut of the coordinator', onCoordinator: true }),
  losesHost({
    name: 'network',
    title: 'network cut',
    isSplit: true,
    cause: async (stage, host) => await cut(host, await peers(stage, host)),
  }),
  losesHost({ name: 'storage', title: 'storage cut', cause: (stage, host) => cut(host, array(stage)) }),
  losesHost({
    name: 'isolation',
    title: 'network and storage cut',
    cause: async (stage, host) => await cut(host, [...(await peers(stage, host)), ...array(stage)]),
  }),
  losesHost({
    name: 'freeze',
    title: 'all daemons freeze',
    cause: (_, host) => fire(host, signal('STOP', 'gfs2-sr-pool', 'corosync', 'dlm', 'xapi')),
  }),
  losesHost({
    name: 'panic',
    title: 'kernel panic',
    cause: (_, host) => fire(host, 'echo c > /proc/sysrq-trigger'),
  }),
  {
    name: 'cold-start',
    title: 'HA: power cut of all hosts; the coordinator stays off',
    lacks,
    run: coldStart,
  },
  keepsGuest('outage', 'all hosts lose the storage for 180 s', async (stage) => {
    await stage.pool.onAll((host) => cut(host, array(stage)));
    await sleep(180_000);
    await stage.pool.onAll(uncut);
  }),
  keepsGuest('kill', 'kill -9 of xapi and of the monitor', ({ pool }) =>
    pool.onAll((host) => host.sh(`${signal('KILL', 'gfs2-sr-pool')}; pkill -KILL -n -x xapi`)),
  ),
  keepsGuest('hang', "kill -STOP of the coordinator's xapi", async ({ pool }) => {
    const host = await pool.coordinator();
    await host.sh('pkill -STOP -x xapi');
    await eventually('xapi answers again', { within, every: 10 }, () => pool.findEntry());
  }),
  {
    name: 'ha-disable',
    title: 'HA: xe pool-ha-disable under the guest',
    lacks,
    run: async (stage) => await (await protect(stage)).undisturbed(() => disableHa(stage)),
  },
];
