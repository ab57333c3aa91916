/** Disks on a thin array whose pool has little space left: they wait, although their SR has enough. */
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { ArraySpaceMonitor } from '../../cluster/array-space/monitor.ts';
import type { MountedLun } from '../../cluster/array-space/mounted-luns.ts';
import { mountOf } from '../../src/mounts.ts';
import { diskProcesses, Host } from '../datapath/host.ts';
import { mountSmallStorage } from '../support/small-storage.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { startWriter } from '../support/writer.ts';
import { check } from './fake-lun.ts';
import { FakeThinLun } from './fake-thin-lun.ts';

const patience = { timeout: 45_000, interval: 250 };
let volumes: VolumeHost;
let array: FakeThinLun;
let lun: MountedLun;
let monitor: ArraySpaceMonitor;
let isSuspended: boolean;

beforeEach(async () => {
  volumes = new VolumeHost();
  volumes.defer(mountSmallStorage(join(volumes.folder, 'storage'), volumes.path).unmount);
  vi.stubEnv('GFS2_SR_RUN_DIR', volumes.environment.GFS2_SR_RUN_DIR);
  vi.resetModules();
  array = new FakeThinLun();
  const device = mountOf(volumes.path)?.device ?? '';
  lun = { device, name: 'naa.6001 (EXAMPLE ARRAY)', disks: [{ name: 'sdx', address: '3:0:0:1' }] };
  isSuspended = false;
  monitor = await newMonitor();
});
afterEach(() => {
  vi.unstubAllEnvs();
  for (const pid of diskProcesses(volumes.folder)) process.kill(pid, 'SIGKILL');
  volumes[Symbol.dispose]();
});

async function newMonitor(): Promise<ArraySpaceMonitor> {
  const { ArraySpaceMonitor } = await import('../../cluster/array-space/monitor.ts');
  return new ArraySpaceMonitor({
    luns: () => [lun],
    openPath: () => array,
    suspend: async () => {
      isSuspended = true;
    },
    resume: async () => {
      isSuspended = false;
    },
  });
}

/** Whether writes to the LUN must stay suspended, for all processes of this host. */
async function isRefused(): Promise<boolean> {
  const { readArraySpace } = await import('../../src/array-space.ts');
  return readArraySpace(lun.device)?.refusal !== undefined;
}

async function healthOf(sr: string): Promise<readonly string[]> {
  return (await volumes.call('SR.stat', { sr })).health;
}

it('pauses disks until the array has space, also while it does not answer', async () => {
  const sr = await volumes.makeSr();
  const { uri } = await volumes.makeVolume(BigInt(2 ** 29));
  const disk = { uri: uri[0] ?? '', domain: '5' };
  const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  await disks.call('Datapath.activate', disk);
  await monitor.ask(lun);
  expect(await healthOf(sr)).toEqual(['Healthy', '']);

  array.free = 400;
  await monitor.ask(lun);
  const paused = /^The array has only 400 MiB left for the SR's LUN naa\.6001 .* One running disk is paused /;
  await vi.waitFor(
    async () => expect(await healthOf(sr)).toEqual(['Healthy', expect.stringMatching(paused)]),
    patience,
  );
  const writer = startWriter(await disks.socket(disk.uri), 7, 16);
  array.trouble = check(2, 4, 0x0c);
  await monitor.ask(lun);
  expect(await healthOf(sr)).toEqual(['Healthy', expect.stringMatching(paused)]);
  expect(writer.isWaiting()).toBe(true);

  array.trouble = undefined;
  array.free = 2 ** 20;
  await monitor.ask(lun);
  expect(await writer.written).toMatchObject({ exitCode: 0 });
  // The watcher removes the mark of the pause only after the writes have resumed.
  await vi.waitFor(async () => expect(await healthOf(sr)).toEqual(['Healthy', '']), patience);
  await disks.call('Datapath.detach', disk);
});

it('asks an array only once that does not report its space, and for nothing that it does not list', async () => {
  array.reports = false;
  monitor.poll();
  await vi.waitFor(() => expect(array.commands).toBeGreaterThan(0));
  await monitor.ask(lun);
  const { commands } = array;
  for (let times = 0; times < 5; times += 1) monitor.poll();
  expect(array.commands).toBe(commands);
  expect(array.refused).toBe(0);
});

it('suspends writes when the array refuses one, until it reports more space', async () => {
  // It refuses writes before it reports that nothing is left.
  array.free = 900;
  await monitor.ask(lun);
  monitor.handle({ refusedBy: 'sdy' });
  expect(isSuspended).toBe(false);
  monitor.handle({ refusedBy: 'sdx' });
  expect(isSuspended).toBe(true);
  for (const free of [900, 500, 1_400]) {
    array.free = free;
    await monitor.ask(lun);
    expect(await isRefused()).toBe(true);
  }
  array.trouble = check(2, 4, 0x0c);
  await monitor.ask(lun);
  expect(await isRefused()).toBe(true);

  array.trouble = undefined;
  array.free = 1_600;
  await monitor.ask(lun);
  expect(await isRefused()).toBe(false);
  monitor.poll();
  expect(isSuspended).toBe(false);
});

it('resumes writes only for an admin if the array does not report its space', async () => {
  array.reports = false;
  monitor.handle({ refusedBy: 'sdx' });
  await monitor.ask(lun);
  await monitor.ask(lun);
  expect(await isRefused()).toBe(true);
  monitor.resume(lun.device);
  expect(await isRefused()).toBe(false);
  expect(() => monitor.resume(lun.device)).toThrow('has not suspended');
});

it('keeps writes suspended when the monitor restarts, also while this host has no path', async () => {
  const { name } = lun;
  monitor.handle({ refusedBy: 'sdx' });
  lun = { ...lun, name: undefined, disks: [] };
  isSuspended = false;
  const next = await newMonitor();
  next.poll();
  expect(isSuspended).toBe(true);
  await next.ask(lun);
  const { readArraySpace } = await import('../../src/array-space.ts');
  expect(readArraySpace(lun.device)).toMatchObject({ lun: name, free: 0, refusal: {} });
});

describe('an array that reports no used space', () => {
  const recorded = async () => (await import('../../src/array-space.ts')).readArraySpace(lun.device);
  const report = async (free: number): Promise<void> => {
    array.free = free;
    await monitor.ask(lun);
  };
  beforeEach(() => {
    array.reportsUsed = false;
  });

  it('stays full at 0, also after a restart of the monitor', async () => {
    await report(400);
    await report(0);
    expect(await recorded()).toMatchObject({ free: 0 });
    monitor = await newMonitor();
    await report(0);
    expect(await recorded()).toMatchObject({ free: 0 });
  });

  it('gets its writes again when it has space, also if it was full from the start', async () => {
    await report(0);
    monitor.handle({ refusedBy: 'sdx' });
    await report(0);
    expect(await isRefused()).toBe(true);
    await report(1_500);
    expect(await isRefused()).toBe(false);
  });

  it('pauses no disk if it only ever reports 0, also after an admin has resumed its writes', async () => {
    await report(0);
    expect(await recorded()).toBeUndefined();
    monitor.handle({ refusedBy: 'sdx' });
    await report(0);
    monitor = await newMonitor();
    await report(0);
    monitor.resume(lun.device);
    await report(0);
    expect(await recorded()).toBeUndefined();
  });
});
