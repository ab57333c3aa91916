/** An ordinary VM's life. */
import assert from 'node:assert/strict';
import { eventually } from '../../../vagrant/scenarios/support/eventually.ts';
import type { Guest } from '../guest.ts';
import { within } from '../pool.ts';
import type { Stage } from '../stage.ts';
import { needsTwoHosts, type Step } from '../step.ts';
import { healthy } from './install.ts';

export async function reboot(guest: Guest): Promise<void> {
  const before = await guest.check();
  await guest.xe('vm-reboot');
  assert.notEqual((await guest.check()).writer, before.writer, 'The guest has not restarted.');
}

export const lifeCycle: readonly Step[] = [
  {
    name: 'start',
    title: 'a guest writes, stops, and finds its data on the next host',
    async run(stage) {
      const guest = await stage.guest();
      const { host } = await guest.running();
      await guest.shutDown();
      return `${(await guest.start(stage.pool.after(host))).found} writes`;
    },
  },
  {
    name: 'metrics',
    title: 'xapi has the metrics of the SR',
    async run(stage) {
      const uuid = await stage.sr();
      const size = await stage.pool.xe('sr-param-get', { uuid, 'param-name': 'physical-size' });
      await eventually('the data source "size"', { within: within / 4, every: 5 }, async () => {
        const value = await stage.pool.xe('sr-data-source-query', { uuid, 'data-source': 'size' });
        assert.equal(Number(value), Number(size));
      });
    },
  },
  { name: 'reboot', title: 'the guest reboots', run: async (stage) => await reboot(await stage.guest()) },
  {
    name: 'crash',
    title: "the guest's kernel crashes, and the guest starts again",
    async run(stage) {
      const guest = await stage.guest();
      const { host, domain } = await guest.running();
      await host.run(['xenstore-write', `/local/domain/${domain}/control/sysrq`, 'c']);
      await eventually('the guest halts', { within: within / 4, every: 3 }, async () =>
        assert.equal(await guest.xe('vm-param-get', { 'param-name': 'power-state' }), 'halted'),
      );
      await guest.start(host);
    },
  },
  {
    name: 'hot-plug',
    title: 'the running guest gets a disk, loses it, and gets it again',
    async run(stage) {
      const { pool } = stage;
      const guest = await stage.guest();
      await guest.undisturbed(async () => await guest.addDisk(await stage.sr(), 1));
      const { vbd, vdi } = await guest.disk(1);
      for (const command of ['vbd-unplug', 'vbd-plug', 'vbd-unplug'])
        await guest.undisturbed(() => pool.xe(command, { uuid: vbd }));
      await pool.xe('vbd-destroy', { uuid: vbd });
      await pool.xe('vdi-destroy', { uuid: vdi });
    },
  },
  {
    name: 'suspend',
    title: 'the guest is suspended to the SR, and resumed on the next host',
    async run(stage) {
      const guest = await stage.guest();
      const { host } = await guest.running();
      await guest.xe('vm-param-set', { 'suspend-SR-uuid': await stage.sr() });
      await guest.undisturbed(async () => {
        await guest.xe('vm-suspend');
        await guest.xe('vm-resume', { on: stage.pool.after(host).uuid });
      });
    },
  },
  {
    name: 'toolstack',
    title: "the toolstack of the guest's host restarts",
    async run(stage) {
      const guest = await stage.guest();
      const { host } = await guest.running();
      await guest.undisturbed(async () => {
        await host.run(['xe-toolstack-restart']);
        await stage.recovered();
      });
      await reboot(guest);
    },
  },
];

export const migrations: Step = {
  name: 'migrate',
  title: 'live migrations, while garbage collection and lvs run on all hosts',
  lacks: needsTwoHosts,
  async run(stage) {
    const { pool, options } = stage;
    const [guest, sr] = [await stage.guest(), await stage.sr()];
    const { vdi } = await guest.disk();
    let goesOn = true;
    const migrate = async (): Promise<void> => {
      for (let count = 0; goesOn && count < options.migrations; count++) {
        await pool.xe('vdi-destroy', { uuid: await pool.xe('vdi-snapshot', { uuid: vdi }) });
        await guest.moveTo(pool.after((await guest.running()).host));
      }
    };
    const disturb = pool.hosts.map(async (host) => {
      while (goesOn) await host.sh('gfs2-sr gc run "$1"; timeout 120 lvs; sleep 3', sr);
    });
    const stop = (): void => {
      goesOn = false;
    };
    for (const result of await Promise.allSettled([migrate(), ...disturb].map((work) => work.finally(stop))))
      if (result.status === 'rejected') throw result.reason;
    return `${options.migrations} migrations`;
  },
};

async function rebootHosts(stage: Stage): Promise<void> {
  const { pool } = stage;
  const guest = await stage.guest();
  for (const host of pool.hosts) {
    const other = pool.after(host);
    await guest.moveTo(other);
    const [before, ofOther] = [await host.bootId(), await other.bootId()];
    await guest.undisturbed(async () => {
      await pool.xe('host-disable', { uuid: host.uuid });
      // The coordinator's xapi may stop before it answers. The wait for the next boot finds a real failure.
      await pool.xe('host-reboot', { uuid: host.uuid }).catch(() => {});
      await eventually(`${host.name} boots`, { within, every: 10 }, async () =>
        assert.notEqual(await host.bootId(), before),
      );
      await stage.recovered();
    });
    assert.equal(await other.bootId(), ofOther, `${other.name} was reset.`);
    await healthy(stage);
  }
}

export const hostReboots: Step = {
  name: 'host-reboot',
  title: 'each host reboots and attaches the SR, while the guest runs on another',
  lacks: needsTwoHosts,
  run: rebootHosts,
};
