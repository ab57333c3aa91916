/** With a fake /sys. The lab's scenario write-cache has a real LUN. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

const sys = mkdtempSync(join(tmpdir(), 'fake-sys-'));
afterAll(() => rmSync(sys, { recursive: true }));
process.env.GFS2_SR_SYS_DIR = sys;
const { describeDroppedFlushes } = await import('./write-cache.ts');

for (const [device, mode] of Object.entries({ '253:1': 'write back', '253:2': 'write through' })) {
  mkdirSync(join(sys, 'dev/block', device, 'queue'), { recursive: true });
  writeFileSync(join(sys, 'dev/block', device, 'queue/write_cache'), `${mode}\n`);
}
const raw = { path: '/sr/images/a.raw', mode: 'read-write', dropsFlushes: true } as const;
const qcow2 = { path: '/sr/images/b.qcow2', mode: 'read-write', dropsFlushes: false } as const;
const cached = { type: 'gfs2', device: '253:1' };

it('names a written disk whose flushes miss a write cache, and the setting', () => {
  expect(describeDroppedFlushes(cached, [qcow2, raw])).toMatch(/has a write cache.*\(a\.raw\).*WCE=0/);
});

it('does not take an unknown cache for none', () => {
  expect(describeDroppedFlushes({ ...cached, device: '253:3' }, [raw])).toMatch(/may have a write cache/);
});

it('is silent if no flush is lost', () => {
  expect(describeDroppedFlushes(cached, [qcow2, { ...raw, mode: 'read-only' }])).toBeUndefined();
  expect(describeDroppedFlushes({ ...cached, device: '253:2' }, [raw])).toBeUndefined();
  expect(describeDroppedFlushes({ ...cached, type: 'ext4' }, [raw])).toBeUndefined();
});
