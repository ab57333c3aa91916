/** Coalescing as a task of xapi, against a fake XenAPI. */
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { fill } from '../support/disk.ts';
import { serveFakeXenApi } from '../support/fake-xenapi.ts';
import { collectGarbage, startCollector } from './collector.ts';
import { useSr } from './use-sr.ts';

const sr = useSr();

it('a pass with work has a task as sm makes it, and a killed pass leaves none', async () => {
  const { host, guests } = sr;
  const socket = join(host.folder, 'xapi');
  await using xapi = await serveFakeXenApi(socket, new Map());
  await host.makeSr();
  Object.assign(host.environment, { GFS2_SR_XAPI_SOCKET: socket });
  const volume = await host.makeVolume(64n << 20n);
  const snapshot = await sr.snapshot(volume);
  fill(await guests.stat(volume), 1, 0, 32 << 20);
  await collectGarbage(host);
  expect(xapi.taskCalls).toEqual([]);

  await sr.destroy(snapshot);
  const slow = startCollector(host, '--rate', '1');
  const first = 'OpaqueRef:task-1';
  await vi.waitFor(
    () => expect(xapi.taskCalls.at(-1)).toEqual(['task.set_progress', first, expect.any(Number)]),
    60_000,
  );
  slow.kill('SIGKILL');
  await once(slow, 'close');
  expect(xapi.taskCalls.slice(0, 2)).toEqual([
    ['task.create', 'Garbage Collection', `Garbage collection for SR ${host.uuid}`],
    ['task.set_other_config', first, { applies_to: `OpaqueRef:${host.uuid}` }],
  ]);

  while (host.images().length > 1) await collectGarbage(host);
  expect(xapi.taskCalls).toContainEqual(['task.destroy', first]);
  expect(xapi.taskCalls.slice(-2).map(([method, , value]) => [method, value])).toEqual([
    ['task.set_status', 'success'],
    ['task.destroy', undefined],
  ]);
});
