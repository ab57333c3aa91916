/** Our disks and xapi share the NBD devices of a host. The kernel is fake; the lab has a real one. */
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { long } from '../support/long.ts';
import { FakeNbdKernel } from './fake-nbd-kernel.ts';
import { useFolder } from './host.ts';

const folder = useFolder();

function loadModule(devices: number): FakeNbdKernel {
  return new FakeNbdKernel(join(folder.path, 'kernel'), devices);
}

async function work(role: 'start' | 'count' | 'start-stop' | 'xapi', count: number): Promise<number[]> {
  const worker = join(import.meta.dirname, 'nbd-numbers-worker.ts');
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [worker, join(folder.path, 'kernel'), role, String(count)],
    { env: { ...process.env, GFS2_SR_RUN_DIR: join(folder.path, 'run') } },
  );
  return JSON.parse(stdout) as number[];
}

function countForXapi(kernel: FakeNbdKernel): number {
  let count = 0;
  while (kernel.connectForXapi() !== undefined) count++;
  return count;
}

it.each([
  { who: 'xapi', devices: 24, earlier: 0 },
  { who: 'an admin', devices: 0, earlier: 0 },
  { who: 'an earlier version', devices: 16, earlier: 0 },
  { who: 'an earlier version that runs 100 disks', devices: 100, earlier: 100 },
])('xapi has 24 devices beside 100 disks, if $who has loaded the module', async ({ devices, earlier }) => {
  const kernel = loadModule(devices);
  for (let number = 0; number < earlier; number++) kernel.connect(number);
  expect(new Set(await work('start', 100)).size).toBe(100);
  expect(countForXapi(kernel)).toBe(24);
});

it('asks the kernel as often for the 100th disk as for the second', async () => {
  loadModule(24);
  const questions = await work('count', 100);
  expect(questions[99]).toBe(questions[1]);
});

it('refuses a disk in words while 24 connections are left for xapi', async () => {
  const kernel = loadModule(24);
  for (let number = 0; number < 10; number++) kernel.connect(number);
  await work('start', 222);
  await expect(work('start', 1)).rejects.toThrow(/runs 232 disks by NBD.* another host/);
  expect(countForXapi(kernel)).toBe(24);
});

it('passes over devices that other programs have open or connected', async () => {
  const kernel = loadModule(24);
  kernel.open(1_000);
  kernel.connect(1_001);
  expect(await work('start', 2)).toEqual([1_002, 1_003]);
  expect(readdirSync(join(folder.path, 'run/nbd')).sort()).toEqual(['1002', '1003']);
});

it('has spare devices beside those that are connected without a claim', async () => {
  const kernel = loadModule(24);
  for (let number = 1000; number < 1004; number++) kernel.connect(number);
  expect(await work('start', 1)).toEqual([1004]);
  expect(kernel.exists(1007)).toBe(true);
});

it(
  'gives each device to one disk, and never refuses xapi, while all take devices at once',
  long,
  async () => {
    loadModule(24);
    const rounds = 3_000;
    const used = await Promise.all([
      work('start-stop', rounds),
      work('start-stop', rounds),
      work('xapi', rounds),
    ]);
    expect(used.flat()).toHaveLength(2 * rounds);
    // Devices are used again.
    expect(new Set(used.flat()).size).toBeLessThan(10);
    expect(readdirSync(join(folder.path, 'run/nbd'))).toEqual([]);
  },
);
