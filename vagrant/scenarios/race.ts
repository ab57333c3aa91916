import { strict as assert } from 'node:assert';
import type { FenceEvent } from '../lab/fence.ts';
import type { LunName } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { completeCluster, startCluster } from './support/cluster.ts';
import { eventually } from './support/eventually.ts';
import { callPath, type Host } from './support/host.ts';
import { Race } from './support/race.ts';
import { formatRequest } from './support/smapi.ts';
import { activate, attachSr, detachSr, type Sr } from './support/sr.ts';
import { createVolume, temporarySr } from './support/temporary-sr.ts';
import { expectNoTraces } from './support/traces.ts';
import { checkBlocks, startWriter } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };

/** Ways to lose the host that has the disk. */
const losses = [
  {
    what: 'loses its power',
    begin: ({ machine }: Host) => machine.powerCut(),
    end: async () => {},
  },
  {
    what: 'is cut off the cluster, and still reaches its storage',
    begin: ({ machine }: Host) => machine.cut('lab-cluster', { carrier: 'kept' }),
    end: ({ machine }: Host) => machine.heal('lab-cluster'),
  },
] as const;

export const race: Scenario = {
  name: 'race',
  letter: 'n',
  title: 'all hosts want one disk',
  proves:
    'one host at a time writes to a disk, whoever wants it and whatever happens to the one that has it; each sees all that the others wrote',
  hosts: 3,
  async run(stage) {
    const { hosts, host, target, step, afterwards } = stage;
    await stage.haveCluster();
    const sr = await temporarySr(stage, host(1), lun, 'the SR of scenario n', 'qcow2');
    await attachSr(hosts, sr);
    await killToolstack(stage, sr);
    const race = new Race(await createVolume(host(1), sr, 'wanted', 16));
    afterwards(() => race.stop().catch(() => {}));
    await step('all hosts take turns', async () => {
      for (const each of hosts) await race.join(each);
      await race.more(240, 600);
      const said = race.check(0);
      assert(new Set(race.added.map((each) => each.host)).size > 1, said);
      return `${said}; ${race.refusals.length} tries refused`;
    });
    for (const [index, loss] of losses.entries()) await loseHolder(stage, sr, race, loss, index + 1);
    await step('SR.detach on all hosts', async () => {
      await race.stop();
      await detachSr(hosts, sr);
      for (const each of hosts) await expectNoTraces(each, target);
      return race.check(losses.length);
    });
  },
};

/** As when xapi is restarted, which has the datapath's calls in its own control group. */
async function killToolstack({ host, step, afterwards }: Stage, sr: Sr): Promise<void> {
  const [first, unit] = [host(1), 'lab-toolstack'];
  await step('the service that has activated a disk is killed, with all its processes', async () => {
    const volume = await createVolume(first, sr, 'of a toolstack', 16);
    const disk = await activate(first, volume);
    afterwards(() => disk.deactivate());
    await disk.deactivate();
    await first.sh(
      // A word that begins with a dollar sign would be a variable of systemd's.
      'echo "$3" >/run/$1.json; systemd-run --quiet --collect --unit="$1" sh -c "exec </run/$1.json >/run/$1.said; \\$0 --json; exec sleep infinity" "$2"',
      [
        unit,
        callPath('Datapath.activate', 'qcow2+file'),
        formatRequest({ uri: volume.uri[0], domain: 'u0_lab' }),
      ],
    );
    await eventually('its answer', { within: 60 }, async () =>
      assert.equal((await first.sh('cat /run/$1.said', [unit])).trim(), 'null'),
    );
    const writer = await startWriter(first, disk.device);
    await writer.more(10, 60);
    await first.exec(['systemctl', 'kill', '--kill-who=all', '--signal=KILL', unit]);
    await eventually('its end', { within: 60 }, async () =>
      assert.notEqual((await first.exec(['systemctl', 'is-active', unit], { expect: 'any' })).exitCode, 0),
    );
    await writer.more(50, 120);
    await writer.stop();
    const seen = await checkBlocks(first, disk.device, writer);
    await disk.deactivate();
    return `the disk goes on: ${seen}`;
  });
}

async function loseHolder(
  { hosts, step, afterwards, fenceEvents }: Stage,
  sr: Sr,
  race: Race,
  { what, begin, end }: (typeof losses)[number],
  number: number,
): Promise<void> {
  await step(`the host that has the disk ${what}`, async () => {
    const victim = await race.chooseVictim();
    const others = hosts.filter((each) => each !== victim);
    const before = fenceEvents().length;
    afterwards(async () => {
      await end(victim);
      await victim.machine.startIfOff();
    });
    await begin(victim);
    const cut = Date.now();
    await race.more(80, 300, others);
    const fenced = fenceEvents().slice(before).find(isDone(victim));
    assert(fenced !== undefined, `${victim.name} was not fenced`);
    const lost = Date.parse(fenced.time);
    const meanwhile = race.added.filter(({ time, host }) => time > cut && host === victim.name).length;
    const next = race.added.find(({ time, host }) => time > cut && host !== victim.name);
    assert(next !== undefined && next.time > lost, `${next?.host} wrote before ${victim.name} was fenced`);
    const said = race.check(number);
    await end(victim);
    await victim.machine.start();
    await startCluster(victim);
    await completeCluster(hosts, 120);
    await attachSr([victim], sr);
    await race.join(victim);
    await eventually('its next turn', { within: 300 }, async () =>
      assert(race.added.some(({ time, host }) => time > lost && host === victim.name)),
    );
    return `${victim.name} wrote ${meanwhile} blocks more, was fenced after ${seconds(lost - cut)}, and ${next.host} wrote after ${seconds(next.time - cut)}; ${said}`;
  });
}

function isDone({ name }: Host): (event: FenceEvent) => boolean {
  return ({ action, machine, answer }) => action === 'off' && machine === name && answer.startsWith('ok');
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(1)} s`;
}
