import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { filesWithoutMode, repairLockModes, waitingFiles } from './lock-modes.ts';

it('finds the inodes whose locks wait for their master', () => {
  const waiters = ['a7 2 2 "', 'a7 2 2        2            917e', 'b0 2 2        5            9183', ''].join(
    '\n',
  );
  expect(waitingFiles(waiters)).toEqual([0x917en]);
});

it('finds only the inodes whose locks are granted without a mode', () => {
  const locks = [
    'id nodeid remid pid xid exflags flags sts grmode rqmode time_ms r_nodeid r_len r_name',
    'bc 0 0 1810 0 1c 0 2 -1 -1 6032412 0 24 "       2            91a1"',
    '99 2 48 767 0 8 10000 2 3 -1 4963236 0 24 "       2            90c1"',
    // This lock is not granted yet.
    'a6 0 0 1812 0 0 0 1 -1 3 6017767 0 24 "       2            916f"',
    'aa 0 0 1807 0 1c 0 2 -1 -1 6017755 0 24 "       5            9165"',
  ].join('\n');
  expect(filesWithoutMode(locks)).toEqual([0x91a1n]);
});

it('tells gfs2 which locks to release, and reports a missing debugfs', () => {
  const sys = mkdtempSync(join(tmpdir(), 'sys-'));
  try {
    const request = join(sys, 'fs/gfs2/pool:abc/demote_rq');
    mkdirSync(join(sys, 'fs/gfs2/pool:abc'), { recursive: true });
    expect(() => repairLockModes('pool:abc', sys)).toThrow('Mount debugfs');
    expect(repairLockModes('sda1', sys)).toBe(0);
    mkdirSync(join(sys, 'kernel/debug/dlm'), { recursive: true });
    writeFileSync(join(sys, 'kernel/debug/dlm/abc_waiters'), 'a7 2 2        2            917e\n');
    expect(repairLockModes('pool:abc', sys)).toBe(1);
    expect(readFileSync(request, 'utf8')).toBe(`2:${0x917e} EX`);
    // gfs2 answers with the same error for a lock that it has dropped.
    rmSync(join(sys, 'fs/gfs2/pool:abc'), { recursive: true });
    expect(repairLockModes('pool:abc', sys)).toBe(0);
    mkdirSync(request, { recursive: true });
    expect(() => repairLockModes('pool:abc', sys)).toThrow('EISDIR');
  } finally {
    rmSync(sys, { recursive: true });
  }
});
