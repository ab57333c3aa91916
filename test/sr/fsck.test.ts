/** The real fsck.gfs2 on a file. The lab's scenario fsck has a LUN and hosts. */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { listBeating } from '../../cluster/lun-users.ts';
import { keyOf } from '../../cluster/reservations/keys.ts';
import { encodeSlot, type Slot } from '../../cluster/witness/slot.ts';
import { blockedProtocol, superblockOffset } from '../../volume/layout/gfs2-superblock.ts';
import { changeSuperblock } from '../../volume/providers/lun/device-label.ts';
import { requireMemory, runFsck } from '../../volume/providers/lun/run-fsck.ts';

const folder = mkdtempSync(join(tmpdir(), 'fsck-'));
afterAll(() => rmSync(folder, { recursive: true }));
const lines: string[] = [];
const output = { onLine: (line: string) => void lines.push(line), signal: new AbortController().signal };

function read(file: string, offset: number, length: number): Buffer {
  const [fd, bytes] = [openSync(file, 'r'), Buffer.alloc(length)];
  readSync(fd, bytes, 0, length, offset);
  closeSync(fd);
  return bytes;
}

function write(file: string, offset: number, bytes: Buffer): void {
  const fd = openSync(file, 'r+');
  writeSync(fd, bytes, 0, bytes.length, offset);
  closeSync(fd);
}

it('finds and repairs damage, and keeps the label, the heartbeats and the block', async () => {
  const file = join(folder, 'lun');
  writeFileSync(file, '');
  truncateSync(file, 256 << 20);
  execFileSync('mkfs.gfs2', ['-O', '-q', '-p', 'lock_dlm', '-t', 'pool:sr', '-j', '1', '-J', '8', file]);
  write(file, 0, Buffer.alloc(superblockOffset, 'the label'));
  await changeSuperblock(file, 'lockProtocol', blockedProtocol);
  const start = read(file, 0, superblockOffset + 4096);
  expect(await runFsck(file, false, output)).toBe('clean');
  // The count of links in the inode of the root folder (gfs2_ondisk.h).
  const root = Number(start.readBigUInt64BE(superblockOffset + 88));
  write(file, root * 4096 + 52, Buffer.of(0, 0, 0, 9));
  expect(await runFsck(file, false, output)).toBe('damaged');
  expect(lines.join('\n')).toMatch(/Link count inconsistent/);
  expect(await runFsck(file, true, output)).toBe('repaired');
  expect(await runFsck(file, false, output)).toBe('clean');
  expect(read(file, 0, start.length).equals(start)).toBe(true);
});

it('does not take a device that it cannot read for a clean one', async () => {
  await expect(runFsck(join(folder, 'missing'), false, output)).rejects.toThrow(
    /has not finished: it failed with exit code/,
  );
});

it('refuses a LUN whose check would take the memory of the host', () => {
  expect(() => requireMemory(16n << 40n, 2n << 30n)).toThrow(/needs 2\.5 GiB of memory.* has 2 GiB/);
  expect(() => requireMemory(8n << 40n, 2n << 30n)).not.toThrow();
});

it('finds the hosts that write heartbeats, and not those that have died or left', () => {
  const slot = (key: string, beat: number, state: Slot['state'] = 'active'): Uint8Array =>
    encodeSlot({ key, beat, state, life: 1, outlivesGap: true, side: [], heard: [], verdicts: [] });
  const area = (beat: number, last: Slot['state']): Buffer =>
    Buffer.concat([
      slot(keyOf('pool', 1), 5),
      slot(keyOf('pool', 2), beat),
      slot(keyOf('pool', 3), beat, last),
      slot(keyOf('other', 1), beat),
      Buffer.alloc(512),
    ]);
  expect(listBeating('pool', area(1, 'active'), area(2, 'left'))).toEqual([2, undefined]);
});
