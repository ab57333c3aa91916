/** The handshake with QEMU's NBD server, as for the kernel. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { countClients } from '../../datapath/nbd/device.ts';
import { openExport } from '../../datapath/nbd/open-export.ts';

const size = 3 << 20;

let folder: string;
let socket: string;
let server: ChildProcess | undefined;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'nbd-'));
  socket = join(folder, 'socket');
  const image = join(folder, 'image');
  execFileSync('qemu-img', ['create', '-q', '-f', 'raw', image, String(size)]);
  server = spawn('qemu-nbd', [
    '--persistent',
    '--format=raw',
    '--export-name=disk',
    `--socket=${socket}`,
    image,
  ]);
  // It listens before it heeds a SIGTERM, but greets nobody until then.
  while (!serves(socket)) await new Promise((resolve) => setTimeout(resolve, 5));
});
afterEach(async () => {
  server?.kill();
  if (server?.exitCode === null) await once(server, 'exit');
  rmSync(folder, { recursive: true });
});

it('gives a connection that is ready for requests, and the size of the disk', () => {
  {
    using opened = openExport(socket, 'disk');
    expect(opened.size).toBe(size);
    // NBD_FLAG_SEND_FLUSH. Without it, the kernel would drop the flushes of guests.
    expect(opened.flags & 0x4).toBe(0x4);
    expect(countClients(socket)).toBe(1);
  }
});

it('says which server has no such export, and is not there at all', () => {
  expect(() => openExport(socket, 'another')).toThrow(
    `The NBD server at ${socket} accepts no connection: it has no export another.`,
  );
  expect(() => openExport(join(folder, 'nothing'), 'disk')).toThrow(/accepts no connection: errno 2/);
});

it('is not disturbed by the end of another program', async () => {
  const others = spawn('sh', ['-c', `while kill -CHLD ${process.pid}; do :; done`]);
  await once(others, 'spawn');
  try {
    for (let connection = 0; connection < 200; connection++) openExport(socket, 'disk')[Symbol.dispose]();
  } finally {
    others.kill();
    await once(others, 'exit');
  }
});

it('says that a server speaks another protocol', async () => {
  const other = join(folder, 'other');
  // In a process of its own, for the handshake keeps this one waiting.
  const speaker = spawn(process.execPath, [
    '-e',
    `require('node:net').createServer((c) => c.end('HTTP/1.1 400 Bad Request\\r\\n\\r\\n')).listen(${JSON.stringify(other)}, () => console.log('listens'))`,
  ]);
  await once(speaker.stdout, 'data');
  expect(() => openExport(other, 'disk')).toThrow(/speaks another protocol/);
  speaker.kill();
  await once(speaker, 'exit');
});

it('opens the export of a server that lacks NBD_OPT_GO', async () => {
  const old = join(folder, 'old');
  const fakeServer = `require('node:net').createServer((c) => {
    const answers = ['0003e889045565a9' + '00000007' + '80000001' + '00000000', '0000000000300000' + '0005'];
    c.write(Buffer.concat([Buffer.from('NBDMAGICIHAVEOPT'), Buffer.from([0, 3])]));
    c.on('data', () => c.write(Buffer.from(answers.shift(), 'hex')));
  }).listen(${JSON.stringify(old)}, () => console.log('listens'))`;
  const speaker = spawn(process.execPath, ['-e', fakeServer]);
  await once(speaker.stdout, 'data');
  try {
    using opened = openExport(old, 'disk');
    expect(opened).toMatchObject({ size, flags: 0x5 });
  } finally {
    speaker.kill();
    await once(speaker, 'exit');
  }
});

function serves(socket: string): boolean {
  try {
    openExport(socket, 'disk')[Symbol.dispose]();
    return true;
  } catch {
    return false;
  }
}
