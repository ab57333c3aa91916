/** A host is lost while all write, and another one goes on with its disk. */
import { strict as assert } from 'node:assert';
import type { Stage } from '../scenario.ts';
import { completeCluster, startCluster } from './cluster.ts';
import { readDigest } from './data.ts';
import { eventually } from './eventually.ts';
import type { Host } from './host.ts';
import { type ActiveDisk, activate, attachAfterBoot, attachSr, type Sr } from './sr.ts';
import { startWork, stopWork, type Working } from './work.ts';
import { checkBlocks, longestGap } from './writer.ts';

/** How a host is lost, and what brings it back. */
export interface Fault {
  readonly what: string;
  readonly strike: (host: Host) => Promise<unknown>;
  readonly relieve: (host: Host) => Promise<unknown>;
  /** Between two hosts that do not hear each other, either may be the one that is lost. */
  readonly betweenHosts?: true;
}

/** What came of a loss. */
export interface Loss {
  readonly what: string;
  readonly lost: string;
  /** Seconds from the fault until gfs2 had released the lost host's locks. No call of a plugin is part of that. */
  readonly recoveredAfter: number;
  /** Seconds from the fault until the lost host's disk was active on another one, and until the first write there. */
  readonly activeAfter: number;
  readonly writtenAfter: number;
  /** Seconds without a write on the hosts that went on, at most. */
  readonly longestGap: number;
  /** Blocks that were acknowledged on all hosts, and found. */
  readonly blocks: number;
}

/** The host that takes a disk over writes this block, which is behind the writer's 4 MiB. */
const heirsBlock = 1024;
const usedMebibytes = 5;

const nothing = async (): Promise<void> => {};

export const powerCut: Fault = {
  what: 'loses its power',
  strike: ({ machine }) => machine.powerCut(),
  relieve: ({ machine }) => machine.start(),
};

export const networkCut: Fault = {
  what: 'is cut off from the others',
  strike: ({ machine }) => machine.cut('lab-cluster', { carrier: 'kept' }),
  relieve: ({ machine }) => machine.heal('lab-cluster'),
  betweenHosts: true,
};

export const faults: readonly Fault[] = [
  powerCut,
  {
    what: 'stands still',
    strike: ({ machine }) => machine.freeze(),
    relieve: ({ machine }) => machine.thaw(),
  },
  networkCut,
  {
    what: 'is heard, and hears nobody',
    strike: ({ machine }) => machine.drop('lab-cluster', 'to-machine'),
    relieve: ({ machine }) => machine.heal('lab-cluster'),
    betweenHosts: true,
  },
  {
    what: 'loses the storage',
    strike: ({ machine }) => machine.cut('lab-storage', { carrier: 'kept' }),
    relieve: ({ machine }) => machine.heal('lab-storage'),
  },
  {
    what: 'has a kernel that panics',
    // Only its watchdog resets it then.
    strike: (host) =>
      host.sh('echo 0 >/proc/sys/kernel/panic; (sleep 1; echo c >/proc/sysrq-trigger) >/dev/null 2>&1 &'),
    relieve: nothing,
  },
  { what: 'loses its corosync', strike: (host) => killUnit(host, 'corosync'), relieve: nothing },
  { what: 'loses its dlm_controld', strike: (host) => killUnit(host, 'dlm'), relieve: nothing },
];

/** Has a fault happen to the last host, and sees that everything goes on; in the end all is as before. */
export async function loseHost({ hosts, step, afterwards }: Stage, sr: Sr, fault: Fault): Promise<Loss> {
  const struck = hosts.at(-1) as Host;
  let working: readonly Working[] = [];
  afterwards(() => Promise.all(working.map(stopWork)));
  await step(`before ${struck.name} ${fault.what}`, async () => {
    await Promise.all(
      hosts.map(async (each) => {
        if (!(await each.hasMounted(sr.uuid))) await attachSr([each], sr);
        const work = await startWork(each, sr);
        working = [...working, work];
        await work.writer.more(20, 120);
      }),
    );
    const slowest = Math.max(...working.map(({ activationSeconds }) => activationSeconds));
    return `all hosts write to disks of their own; an activation takes up to ${slowest.toFixed(1)} s`;
  });
  const boots = new Map(await Promise.all(hosts.map(async (each) => [each, await each.bootId()] as const)));
  const isReset = async (each: Host): Promise<boolean> => (await each.bootId()) !== boots.get(each);
  const findLoser = fault.betweenHosts && hosts.length === 2 ? await watchResets(hosts) : async () => struck;
  const struckAt = Date.now();
  await fault.strike(struck);
  const loser = await findLoser();
  const others = hosts.filter((each) => each !== loser);
  const heir = others[0] as Host;
  const lost = working.find(({ host }) => host === loser) as Working;
  working = working.filter((work) => work !== lost);
  let taken: ActiveDisk | undefined;
  const since = (): number => (Date.now() - struckAt) / 1000;
  const times = { recoveredAfter: 0, activeAfter: 0, writtenAfter: 0 };
  let digest = '';
  let blocks = 0;
  await step(`${struck.name} ${fault.what}: the disk of ${loser.name} on ${heir.name}`, async () => {
    taken = await eventually('its activation', { within: 240 }, () => activate(heir, lost.volume));
    times.activeAfter = since();
    await heir.sh('echo "$3" | dd of="$1" bs=4096 seek="$2" conv=sync oflag=direct,dsync status=none', [
      taken.device,
      String(heirsBlock),
      heir.name,
    ]);
    times.writtenAfter = since();
    times.recoveredAfter = ((await lastRecovery(heir)) - struckAt) / 1000;
    assert(times.recoveredAfter > 0, `${heir.name} has activated the disk without a recovery`);
    digest = await readDigest(heir, taken.device, usedMebibytes);
    return `recovered after ${times.recoveredAfter.toFixed(1)} s, active after ${times.activeAfter.toFixed(1)} s`;
  });
  await step(`${loser.name} comes back`, async () => {
    await fault.relieve(struck);
    await eventually('its reset', { within: 240 }, async () => {
      await loser.machine.waitForSsh();
      assert(await isReset(loser), 'it goes on as if nothing had been');
    });
    await attachAfterBoot(loser, sr);
    return 'reset, and the SR attached';
  });
  // Only now, because a host that was frozen or cut off has had its chance to write, and to acknowledge writes.
  await step(`the former disk of ${loser.name}`, async () => {
    const { device, deactivate } = taken as ActiveDisk;
    assert.equal(
      await readDigest(heir, device, usedMebibytes),
      digest,
      `${loser.name} has written after its fence`,
    );
    await heir.sh('dd if="$1" bs=4096 skip="$2" count=1 iflag=direct status=none | grep -qax "$3"', [
      device,
      String(heirsBlock),
      heir.name,
    ]);
    const seen = await checkBlocks(heir, device, lost.writer);
    blocks += lost.writer.count;
    await deactivate();
    return `unchanged since the fence; ${seen}`;
  });
  const gaps: number[] = [];
  await step('the others', async () => {
    for (const { host, writer, disk } of working) {
      await writer.more(20, 120);
      await writer.stop();
      gaps.push(longestGap(writer));
      await checkBlocks(host, disk.device, writer);
      blocks += writer.count;
      await disk.deactivate();
    }
    working = [];
    for (const each of others) assert(!(await isReset(each)), `${each.name} was reset, and was well`);
    return `longest gap ${Math.max(...gaps).toFixed(1)} s; nobody else was reset`;
  });
  return { what: fault.what, lost: loser.name, ...times, longestGap: Math.max(...gaps), blocks };
}

/** Has all hosts lose their power at once while they write, and sees that all is there when they are back. */
export async function loseAll({ hosts, step }: Stage, sr: Sr): Promise<void> {
  await step('all hosts lose their power at once', async () => {
    await attachSr(hosts, sr);
    const working: Working[] = [];
    for (const each of hosts) working.push(await startWork(each, sr));
    for (const { writer } of working) await writer.more(20, 120);
    await Promise.all(hosts.map(({ machine }) => machine.powerCut()));
    await Promise.all(hosts.map(({ machine }) => machine.start()));
    await Promise.all(hosts.map(startCluster));
    await completeCluster(hosts, 120);
    await attachSr(hosts, sr);
    const seen: string[] = [];
    for (const { host, volume, writer } of working) {
      const disk = await activate(host, volume);
      seen.push(`${host.name}: ${await checkBlocks(host, disk.device, writer)}`);
      await disk.deactivate();
    }
    return seen.join('; ');
  });
}

/** Cuts the power of a host, and waits until gfs2 on another host has released its locks. */
export async function switchOff(lost: Host, other: Host): Promise<void> {
  const cutAt = Date.now();
  await lost.machine.powerCut();
  await eventually(`the recovery of ${lost.name}`, { within: 240, every: 5 }, async () =>
    assert((await lastRecovery(other)) > cutAt),
  );
}

/** When gfs2 on a host has last ended a recovery, as Date.now() here. */
async function lastRecovery(host: Host): Promise<number> {
  const text = await host.sh(
    'dmesg | grep "gfs2: .* recover generation .* done" | tail -n 1; cat /proc/uptime',
  );
  const [, logged, uptime] = /^\[ *([\d.]+)\].*\n([\d.]+)/.exec(text) ?? [];
  return Date.now() - (Number(uptime) - Number(logged)) * 1000;
}

/**
 * Returns a function that waits for the first reset from now on. It reads the consoles, because ssh answers only after the boot.
 * The other host has long taken over by then.
 */
async function watchResets(hosts: readonly Host[]): Promise<() => Promise<Host>> {
  const countBoots = async ({ machine }: Host): Promise<number> =>
    (await machine.console()).split('] Linux version ').length - 1;
  const before = await Promise.all(hosts.map(countBoots));
  return () =>
    eventually('the reset of one of them', { within: 240, every: 2 }, async () => {
      const now = await Promise.all(hosts.map(countBoots));
      return hosts.find((_, index) => now[index] !== before[index]) ?? assert.fail('both go on');
    });
}

async function killUnit(host: Host, unit: string): Promise<void> {
  const pid = (await host.sh('systemctl show -p MainPID --value "$1"', [unit])).trim();
  await host.exec(['kill', '-KILL', pid]);
}
