import { strict as assert } from 'node:assert';
import type { LunName } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { clusterStatus } from './support/cluster.ts';
import { eventually } from './support/eventually.ts';
import type { Host } from './support/host.ts';
import { admin, beginCluster, clusterCommand, invitationIn, leaveCluster } from './support/members.ts';
import { activate, attachSr, detachSr, type Sr } from './support/sr.ts';
import { temporarySr } from './support/temporary-sr.ts';
import { startWork, stopWork, type Working } from './support/work.ts';
import { checkBlocks, longestGap } from './support/writer.ts';

const lun: LunName = { target: 'pool', number: 1 };

export const joinAndLeave: Scenario = {
  name: 'join',
  letter: 'r',
  title: 'hosts join a cluster and leave it while disks run',
  proves:
    'one command begins a cluster, and the command that it prints is all that another host needs; hosts join, leave and take the place of a lost one, and the disks of the others go on',
  hosts: 3,
  async run(stage) {
    const { hosts, host, step, afterwards } = stage;
    const [first, second] = [host(1), host(2)];
    const begun = Date.now();
    await Promise.all(hosts.map(leaveCluster));
    afterwards(() => Promise.all(hosts.map(leaveCluster)));
    let invitation = '';
    await step(`a cluster that begins with ${first.name}`, async () => {
      invitation = await beginCluster(first);
      return 'it has an invitation for another host';
    });
    await step(`${second.name} joins by what that printed`, async () => {
      await admin(second, invitation);
      return await sees(first, [first, second]);
    });
    const sr = await temporarySr(stage, first, lun, 'the SR of scenario r');
    let working: readonly Working[] = [];
    afterwards(() => Promise.all(working.map(stopWork)));
    await step('the SR on both', async () => {
      await attachSr([first, second], sr);
      for (const each of [first, second]) working = [...working, await startWork(each, sr)];
      for (const { writer } of working) await writer.more(20, 120);
      return `both write to disks of their own, ${((Date.now() - begun) / 1000).toFixed(0)} s after the first command`;
    });

    for (const [index, newcomer] of hosts.entries()) {
      if (index < 2) continue;
      await step(`${newcomer.name} joins meanwhile`, async () => {
        await admin(newcomer, invitationIn(await clusterCommand(second, 'invite')));
        const seen = await sees(first, hosts.slice(0, index + 1));
        await attachLate(newcomer, sr);
        working = [...working, await startWork(newcomer, sr)];
        return `${seen}; ${await goOn(working)}`;
      });
    }

    await step(`${second.name} leaves`, async () => {
      const own = working.filter((work) => work.host === second);
      working = working.filter((work) => work.host !== second);
      await Promise.all(own.map(stopWork));
      await detachSr([second], sr);
      await clusterCommand(second, 'leave');
      return `${await sees(first, without(hosts, second))}; ${await goOn(working)}`;
    });

    await replaceLost(stage, sr, working, (left) => {
      working = left;
    });
    await step('all that was written', async () => {
      for (const { host: each, writer, disk } of working) {
        await writer.stop();
        await checkBlocks(each, disk.device, writer);
      }
      return 'is there';
    });
    await loseAll(stage, sr, working[0] as Working);
    working = [];
  },
};

/** All hosts lose their power, and only the first one comes back. */
async function loseAll({ hosts, host, step }: Stage, sr: Sr, work: Working): Promise<void> {
  const first = host(1);
  await step('all hosts lose their power, and one comes back', async () => {
    await admin(host(2), invitationIn(await clusterCommand(first, 'invite')));
    await sees(first, hosts);
    await Promise.all(hosts.map(({ machine }) => machine.powerCut()));
    await first.machine.start();
    const asked = await eventually('corosync', { within: 60 }, () => clusterCommand(first, 'unblock'));
    for (const { name } of hosts.slice(1))
      assert.match(asked, new RegExp(`host1 would continue without .*${name}`));
    await clusterCommand(first, 'unblock --yes');
    await attachLate(first, sr);
    const disk = await activate(first, work.volume);
    const seen = await checkBlocks(first, disk.device, work.writer);
    await disk.deactivate();
    return `it went on when it was told to, with its disk: ${seen}`;
  });
  await step('the others come back', async () => {
    await Promise.all(hosts.slice(1).map(({ machine }) => machine.start()));
    return await sees(first, hosts);
  });
}

/** The third host loses its power for good, and another one of its name comes in its place. */
async function replaceLost(
  { hosts, host, step }: Stage,
  sr: Sr,
  working: readonly Working[],
  onLeft: (left: readonly Working[]) => void,
): Promise<void> {
  const [first, third] = [host(1), host(3)];
  const lost = working.find((work) => work.host === third) as Working;
  const left = working.filter((work) => work !== lost);
  await step(`${third.name} is lost, and its disk runs on ${first.name}`, async () => {
    await third.machine.powerCut();
    onLeft(left);
    const taken = await eventually('its activation', { within: 240 }, () => activate(first, lost.volume));
    const seen = await checkBlocks(first, taken.device, lost.writer);
    await taken.deactivate();
    return `${seen}; ${await goOn(left)}`;
  });
  await step(`another host takes the place and the name of ${third.name}`, async () => {
    const invitation = invitationIn(await clusterCommand(first, `replace ${third.name}`));
    await third.machine.start();
    await leaveCluster(third);
    await admin(third, invitation);
    const seen = await sees(first, without(hosts, host(2)));
    await attachLate(third, sr);
    return `${seen}, with the SR; ${await goOn(left)}`;
  });
}

function without(hosts: readonly Host[], left: Host): readonly Host[] {
  return hosts.filter((host) => host !== left);
}

/** Attaches the SR to a host whose cluster has only just started: emulated, it may not answer in time at first. */
async function attachLate(host: Host, sr: Sr): Promise<void> {
  await eventually('the SR', { within: 180, every: 5 }, () => attachSr([host], sr));
}

/** Waits until a host has exactly these in its cluster, and all are there. */
async function sees(host: Host, hosts: readonly Host[]): Promise<string> {
  return await eventually('the members', { within: 120 }, async () => {
    const { members = [], quorate } = await clusterStatus(host);
    const names = members.map(({ name, online }) => `${name}${online ? '' : ' (offline)'}`).sort();
    assert.deepEqual(names, hosts.map(({ name }) => name).sort());
    assert.equal(quorate, true);
    return `${host.name} sees ${names.join(', ')}`;
  });
}

/** Sees that writers go on. */
async function goOn(working: readonly Working[]): Promise<string> {
  for (const { writer } of working) await writer.more(20, 120);
  return working
    .map(({ host, writer }) => `${host.name} writes, longest gap ${longestGap(writer).toFixed(1)} s`)
    .join(', ');
}
