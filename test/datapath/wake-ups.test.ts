/** The preloaded library keeps QEMU's wake-ups in memory. A signal handler makes one at any moment. */
import { existsSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { expect, it, vi } from 'vitest';
import { waitForSpace } from '../../datapath/preloaded/library.ts';
import { long } from '../support/long.ts';

it('the process of a disk ends at SIGTERM before, during and after its requests', long, async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'wake-ups-'));
  const [socket, pidFile] = [join(folder.path, 'nbd'), join(folder.path, 'pid')];
  const args = [
    ...['--blockdev', 'null-co,node-name=disk', '--nbd-server', `addr.type=unix,addr.path=${socket}`],
    ...['--export', 'nbd,id=disk,node-name=disk', '--pidfile', pidFile],
  ];
  const load = ['bench', '-f', 'raw', '-c', '300', '-d', '1', `nbd+unix:///disk?socket=${socket}`];
  const limited = { timeout: 60_000, killSignal: 'SIGKILL', reject: false } as const;
  for (let round = 0; round < 200; round++) {
    const server = execa('qemu-storage-daemon', args, { ...limited, env: waitForSpace() });
    await vi.waitUntil(() => existsSync(pidFile), { timeout: 60_000, interval: 5 });
    const client = execa('qemu-img', load, limited);
    await sleep(round % 100);
    process.kill(server.pid as number, 'SIGTERM');
    expect(await server).toMatchObject({ timedOut: false, exitCode: 0 });
    await client;
  }
});
