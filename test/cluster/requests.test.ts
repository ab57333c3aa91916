import { mkdtempSync, rmSync } from 'node:fs';
import type { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { askMonitor, type GuardedLun, type Request, serveRequests } from '../../cluster/guard/requests.ts';
import { PluginError } from '../../src/smapi/errors.ts';

const luns: readonly GuardedLun[] = [{ scsiId: '36001', state: 'well' }];
let folder: string;
let server: Server | undefined;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'requests-'));
  vi.stubEnv('GFS2_SR_RUN_DIR', folder);
});
afterEach(() => {
  server?.close();
  server = undefined;
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

test('a monitor answers when it has done what it was asked for, however long that takes', async () => {
  server = await serveRequests(async ({ call }: Request) => {
    await sleep(500);
    if (call === 'fence') throw new PluginError('NotFenced', 'Node 2 may still write.');
    return luns;
  });
  const [listed, fenced] = await Promise.allSettled([
    askMonitor({ call: 'list' }, 30_000),
    askMonitor({ call: 'fence', host: 2 }, 30_000),
  ]);
  expect(listed).toEqual({ status: 'fulfilled', value: luns });
  expect(fenced).toMatchObject({ reason: { name: 'NotFenced', message: 'Node 2 may still write.' } });
});

test('a process that gets no processor time for longer than its timeout does not blame the monitor', async () => {
  server = await serveRequests(async () => luns);
  const answer = askMonitor({ call: 'list' }, 2_000);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100);
  expect(await answer).toEqual(luns);
});

test('a monitor that does not run, or hangs, is named with what to do', async () => {
  await expect(askMonitor({ call: 'list' }, 30_000)).rejects.toThrow(/gfs2-sr cluster start/);
  server = await serveRequests(() => new Promise(() => {}));
  await expect(askMonitor({ call: 'list' }, 200)).rejects.toThrow(/has not answered.*journalctl/);
});
