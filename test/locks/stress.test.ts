/**
 * A running disk that is snapshotted again and again, while clones of its snapshots start, garbage collection merges what
 * it builds on, and another process looks who uses what. GFS2_SR_STRESS_ROUNDS makes it longer.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { collectGarbage } from '../gc/collector.ts';
import { completeStoppedMerges } from '../gc/stopped-merges.ts';
import { checkConsistent } from '../support/consistency.ts';
import { Guest, guestBlock } from '../support/guest.ts';
import { Guests } from '../support/guests.ts';
import { isUsable } from '../support/image-user.ts';
import { long } from '../support/long.ts';
import { imageOf, VolumeHost } from '../support/volume-host.ts';
import { Worker } from '../support/worker.ts';

const manyRounds = Number(process.env.GFS2_SR_STRESS_ROUNDS ?? 200);
const size = 4n << 20n;

/** A snapshot, and what it holds: one byte's value in the first block. */
interface Known {
  readonly key: string;
  readonly byte: number;
}

let host: VolumeHost;
let calls: Worker;
let disks: Worker;
let other: ChildProcess;

beforeEach(async () => {
  host = new VolumeHost();
  await host.makeSr({ 'image-format': 'qcow2' });
  calls = new Worker(host.environment);
  disks = new Worker(host.environment, 'qcow2+file');
  const looker = join(import.meta.dirname, 'looker.ts');
  other = spawn(process.execPath, [looker, host.path], {
    env: { ...process.env, ...host.environment },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
});
afterEach(async () => {
  other.kill();
  await Promise.all([calls.end(), disks.end()]);
  new Guests(host).kill();
  host[Symbol.dispose]();
});

/** Merges for as long as the rounds go on; answers how many images. */
async function collectUntil(isOver: () => boolean): Promise<number> {
  let merged = 0;
  while (!isOver()) merged += Number(/: (\d+) images merged/.exec(await collectGarbage(host))?.[1]);
  return merged;
}

/**
 * Starts one clone of each new snapshot for as long as the rounds go on; answers how many. More clones could keep all
 * merges away, and the rounds wait for merges.
 */
async function startUntil(isOver: () => boolean, newest: () => Known | undefined): Promise<number> {
  const worker = new Worker(host.environment);
  let started = 0;
  let last: Known | undefined;
  while (!isOver()) {
    const snapshot = newest();
    if (snapshot === undefined || snapshot === last) {
      await sleep(5);
      continue;
    }
    last = snapshot;
    const clone = await cloneOf(worker, snapshot);
    if (clone === undefined) continue;
    await expectOfDisk(clone, snapshot.byte);
    await worker.call('Volume.destroy', { sr: host.uuid, key: clone.key });
    started++;
  }
  await worker.end();
  return started;
}

/** Undefined where the snapshot was destroyed meanwhile. */
async function cloneOf(worker: Worker, { key }: Known): Promise<Volume | undefined> {
  try {
    return await worker.call('Volume.clone', { sr: host.uuid, key });
  } catch (error) {
    if (/Volume_does_not_exist|ChainTooDeep/.test(String(error))) return undefined;
    throw error;
  }
}

async function start(volume: Volume): Promise<Guest> {
  const disk = { uri: volume.uri[0] ?? '', domain: '7' };
  const { implementations } = await disks.call('Datapath.attach', disk);
  await disks.call('Datapath.activate', disk);
  const nbd = implementations.find((each) => each[0] === 'Nbd');
  if (nbd?.[0] !== 'Nbd') throw new Error('attach gave no Nbd');
  return new Guest(nbd[1].uri);
}

async function expectOfDisk(volume: Volume, byte: number): Promise<void> {
  const guest = await start(volume);
  await guest.expect(byte, 0);
  await guest.leave();
  await disks.call('Datapath.detach', { uri: volume.uri[0] ?? '', domain: '7' });
}

/** Snapshots the disk; while its chain is too deep, merges come first. */
async function snapshot(volume: Volume, beside: Promise<unknown>): Promise<Volume> {
  for (;;) {
    try {
      return await calls.call('Volume.snapshot', { sr: host.uuid, key: volume.key });
    } catch (error) {
      if (!String(error).includes('ChainTooDeep')) throw error;
      // No merge comes after an error of the others.
      await Promise.race([sleep(100), beside]);
    }
  }
}

async function snapshotAgainAndAgain(rounds: number): Promise<void> {
  const volume = await host.makeVolume(size);
  const guest = await start(volume);
  const snapshots: Known[] = [];
  let isOver = false;
  const beside = Promise.all([
    collectUntil(() => isOver),
    startUntil(
      () => isOver,
      () => snapshots.at(-1),
    ),
  ]);
  // Seen at the end of the round that it ends; until then it is not unhandled.
  beside.catch(() => {
    isOver = true;
  });
  let round = 0;
  for (; round < rounds && !isOver; round++) {
    const byte = 1 + (round % 255);
    await guest.write(byte, 0);
    await guest.write(byte, guestBlock * (1 + (round % 60)));
    snapshots.push({ key: (await snapshot(volume, beside)).key, byte });
    // As another host would try it.
    expect([await isUsable(imageOf(volume), 'write'), await isUsable(imageOf(volume), 'read')]).toEqual([
      false,
      false,
    ]);
    await guest.expect(byte, 0);
    if (snapshots.length > 3) {
      await calls.call('Volume.destroy', { sr: host.uuid, key: (snapshots.shift() as Known).key });
    }
  }
  isOver = true;
  const [merged, started] = await beside;
  console.log(`${round} snapshots, ${started} starts of clones, ${merged} merges`);
  expect(round).toBe(rounds);
  // A few rounds may be over before the others have begun.
  if (rounds > 10) expect(Math.min(merged, started)).toBeGreaterThan(0);

  await guest.leave();
  await disks.call('Datapath.detach', { uri: volume.uri[0] ?? '', domain: '7' });
  for (const { key, byte } of snapshots) {
    const clone = await calls.call('Volume.clone', { sr: host.uuid, key });
    await expectOfDisk(clone, byte);
    await calls.call('Volume.destroy', { sr: host.uuid, key: clone.key });
  }
  expect(other.exitCode).toBeNull();
  const ended = once(other, 'exit');
  other.kill();
  await ended;
  await completeStoppedMerges(host);
  checkConsistent(host);
}

it('a running disk keeps its lock and its data in 2 rounds', () => snapshotAgainAndAgain(2));
it(
  `a running disk keeps its lock and its data in ${manyRounds} rounds`,
  {
    ...long,
    // A round takes about 2 s of processor time, and other tests share the processors.
    timeout: 60_000 + manyRounds * 12_000,
  },
  () => snapshotAgainAndAgain(manyRounds),
);
