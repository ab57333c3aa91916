/** The monitor of the release 1b7f3fa, from its sources in test/stored/monitor.tar.xz. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Host, Monitor } from '../../../cluster/monitor/monitor.ts';
import type { Key } from '../../../cluster/reservations/index.ts';
import { notesByKey } from './fake-guarded-luns.ts';

const root = join(import.meta.dirname, '../../..');
const { Monitor: Released } = await load();

export function startReleasedMonitor(host: Host, key: Key): Monitor {
  notesByKey.set(key, host.guarded);
  return new Released({
    ...host,
    holdWrites: host.suspendWrites,
    letWrite: host.resumeWrites,
    storagePatience: host.storageTimeout,
  });
}

async function load(): Promise<{ readonly Monitor: new (host: object) => Monitor }> {
  const folder = mkdtempSync(join(tmpdir(), 'released-'));
  try {
    execFileSync('tar', ['-C', folder, '-xJf', join(root, 'test/stored/monitor.tar.xz')]);
    for (const [name, target] of [
      ['node_modules', join(root, 'node_modules')],
      ['src/addon.ts', join(root, 'src/addon.ts')],
      ['src/posix/log.ts', join(root, 'src/posix/log.ts')],
      ['cluster/guard/guarded-luns.ts', join(import.meta.dirname, 'fake-guarded-luns.ts')],
    ] as const) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      symlinkSync(target, join(folder, name));
    }
    return await import(join(folder, 'cluster/monitor/monitor.ts'));
  } finally {
    rmSync(folder, { recursive: true });
  }
}
