/** Calls a real QEMU after an earlier caller has given up or died during a command. */
import { once } from 'node:events';
import { readdirSync, readlinkSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished, vi } from 'vitest';
import { QmpRefusal, withQmp } from '../../datapath/qemu/qmp.ts';
import { VolumeHost } from '../support/volume-host.ts';

const timeout = 120_000;
const node = { driver: 'null-co', 'node-name': 'disk' };
const negotiation = { execute: 'qmp_capabilities' };

async function startQemu(): Promise<{ socket: string; listFiles(): string[] }> {
  const host = new VolumeHost();
  const socket = join(host.folder, 'qmp');
  const qemu = execa(
    'qemu-storage-daemon',
    ['--chardev', `socket,id=qmp,path=${socket},server=on,wait=off`, '--monitor', 'chardev=qmp'],
    { reject: false },
  );
  onTestFinished(async () => {
    qemu.kill('SIGKILL');
    await qemu;
    host[Symbol.dispose]();
  });
  await vi.waitFor(() => withQmp(socket, timeout, (qmp) => qmp.execute('blockdev-add', node)), { timeout });
  const files = `/proc/${qemu.pid}/fd`;
  return { socket, listFiles: () => readdirSync(files).map((name) => readlinkSync(join(files, name))) };
}

/** Sends commands, and does not wait for the last answer. Returns a function that closes the connection. */
async function send(socket: string, commands: readonly object[]): Promise<() => void> {
  const connection = connect(socket);
  for (const command of commands) {
    await once(connection, 'data');
    connection.write(`${JSON.stringify(command)}\n`);
  }
  return () => connection.destroy();
}

async function expectOwnAnswers(socket: string): Promise<void> {
  await withQmp(socket, timeout, async (qmp) => {
    await expect(qmp.execute('blockdev-add', node)).rejects.toThrow(/Duplicate/);
    expect(await qmp.execute('query-named-block-nodes')).toMatchObject([{ 'node-name': 'disk' }]);
  });
}

it.each([
  ['success', 'an id', 'AAAA', 'earlier'],
  ['success', 'no id', 'AAAA', undefined],
  ['refusal', 'an id', '!', 'earlier'],
  ['refusal', 'no id', '!', undefined],
])('ignores the late %s of a command with %s', async (_result, _kind, base64, id) => {
  const { socket, listFiles } = await startQemu();
  // QEMU waits for the end of this pipe, as it would wait for slow storage.
  const file = `${socket}-pipe`;
  await execa('mkfifo', [file]);
  const slow = { 'qom-type': 'secret', id: 'slow', format: 'base64', file };
  const giveUp = await send(socket, [negotiation, { execute: 'object-add', arguments: slow, id }]);
  const pipe = await open(file, 'w');
  const before = [...listFiles(), file];
  giveUp();
  const next = expectOwnAnswers(socket);
  // The new file is the next caller's connection.
  await vi.waitFor(() => expect(listFiles().some((name) => !before.includes(name))).toBe(true), { timeout });
  await pipe.write(base64);
  await pipe.close();
  await next;
});

it('reports a command that QEMU cannot parse', async () => {
  const { socket } = await startQemu();
  const refused = withQmp(socket, timeout, (qmp) => qmp.execute('blockdev-del', { 'node-name': '\ud800' }));
  await expect(refused).rejects.toThrow(QmpRefusal);
});

it('gets its own answers after each of 4,000 callers that go away', { tags: ['long'] }, async () => {
  const { socket } = await startQemu();
  for (let round = 0; round < 2_000; round++) {
    for (const commands of [[negotiation], [negotiation, { execute: 'query-commands' }]]) {
      (await send(socket, commands))();
      await expectOwnAnswers(socket);
    }
  }
});
