/** The time limit of QMP, with a fake QEMU and a fake clock. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { withQmp } from './qmp.ts';

const limit = 30_000;

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

/** Returns the socket of a fake QEMU, which needs some milliseconds for each command. */
async function startFakeQemu(timeOf: (command: string) => number): Promise<string> {
  const socket = `\0${randomUUID()}`;
  const server = createServer((connection) => {
    connection.write('{"QMP":{}}\n');
    createInterface({ input: connection })
      .on('error', () => {})
      .on('line', (line) => {
        const { execute, id } = JSON.parse(line) as { execute: string; id?: string };
        vi.advanceTimersByTime(timeOf(execute));
        connection.write(`${JSON.stringify({ return: execute, id })}\n`);
      });
  });
  onTestFinished(() => void server.close());
  await once(server.listen(socket), 'listening');
  return socket;
}

it('completes a change of many steps on a slow process', async () => {
  const steps = ['query-block-exports', 'block-export-del', 'query-block-exports', 'block-export-add'];
  const done: unknown[] = [];
  await withQmp(await startFakeQemu(() => limit - 1), limit, async (qmp) => {
    for (const step of steps) done.push(await qmp.execute(step));
  });
  expect(done).toEqual(steps);
});

it('does not count the work of the caller between two steps', async () => {
  const answer = await withQmp(await startFakeQemu(() => 1), limit, (qmp) => {
    vi.advanceTimersByTime(2 * limit);
    return qmp.execute('block-export-add');
  });
  expect(answer).toBe('block-export-add');
});

it('names the command that gets no answer', async () => {
  const socket = await startFakeQemu((command) => (command === 'block_resize' ? limit : 1));
  await expect(withQmp(socket, limit, (qmp) => qmp.execute('block_resize'))).rejects.toMatchObject({
    name: 'DiskUnresponsive',
    message: expect.stringContaining('waited 30000 ms for block_resize'),
  });
});

it.each([
  ['in the process', 1_000, 0],
  ['between the questions', 0, 1_000],
])('ends the wait for a state that never comes, if the time passes %s', async (_, answer, pause) => {
  const waiting = withQmp(await startFakeQemu(() => answer), limit, async (qmp) => {
    for (let asked = 0; asked < 100; asked++) {
      await qmp.execute('query-jobs');
      vi.advanceTimersByTime(pause);
    }
  });
  await expect(waiting).rejects.toThrow('waited 30000 ms for query-jobs');
});
