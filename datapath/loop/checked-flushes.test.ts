/** The NBD client is fake here, and so is gfs2's state, a plain file. The lab's scenario refused-flush has the real ones. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, readSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { uninterrupted } from '../../src/posix/uninterrupted.ts';
import { attachLoop } from '../../test/support/loop-devices.ts';
import { startChecker } from './checked-flushes.ts';

const EIO = 5;
let [folder, lun, withdraw] = ['', '', ''];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'checked-'));
  withdraw = join(folder, 'withdraw');
  writeFileSync(withdraw, '0\n');
  writeFileSync(join(folder, 'lun'), Buffer.alloc(1 << 20));
  lun = attachLoop(join(folder, 'lun'));
});

afterEach(() => {
  execFileSync('losetup', ['--detach', lun]);
  rmSync(folder, { recursive: true });
});

/** Sends flushes without waiting, in pieces of some bytes. Returns the error of each answer. */
function flush(fd: number, count = 1, piece = 4096): readonly number[] {
  const requests = Buffer.alloc(28 * count);
  for (let index = 0; index < count; index++) {
    requests.writeUInt32BE(0x2560_9513, 28 * index);
    requests.writeUInt32BE(3, 28 * index + 4);
    requests.writeUInt32BE(index, 28 * index + 12);
  }
  for (let at = 0; at < requests.length; at += piece) writeSync(fd, requests.subarray(at, at + piece));
  return Array.from({ length: count }, (_, index) => {
    const reply = Buffer.alloc(16);
    expect(uninterrupted(() => readSync(fd, reply))).toBe(16);
    expect([reply.readUInt32BE(0), reply.readUInt32BE(12)]).toEqual([0x6744_6698, index]);
    return reply.readUInt32BE(4);
  });
}

it('passes each flush on to the LUN, and fails it once gfs2 has withdrawn', async () => {
  const countFlushes = () =>
    Number(
      readFileSync(`/sys/block/${basename(lun)}/stat`, 'utf8')
        .trim()
        .split(/ +/)[15],
    );
  using checker = await startChecker([withdraw, lun]);
  const before = countFlushes();
  for (let round = 0; round < 10; round++) expect(flush(checker.fd)).toEqual([0]);
  expect(countFlushes() - before).toBeGreaterThanOrEqual(10);
  writeFileSync(withdraw, '1\n');
  expect(flush(checker.fd, 2)).toEqual([EIO, EIO]);
});

it.each([5, 4096])('answers each of many flushes that arrive in pieces of %i bytes', async (piece) => {
  using checker = await startChecker([withdraw, lun]);
  expect(flush(checker.fd, 200, piece)).toEqual(Array(200).fill(0));
});

it.each([
  ['a device is missing', () => [withdraw, join(folder, 'missing'), lun]],
  ['a device refuses it', () => [withdraw, lun, '/dev/null']],
  ['the state of gfs2 is unknown', () => ['/dev/null', lun]],
])('fails a flush if %s', async (_, args) => {
  using checker = await startChecker(args());
  expect(flush(checker.fd)).toEqual([EIO]);
});

it('ends with its connection', async () => {
  const checker = await startChecker([withdraw, lun]);
  flush(checker.fd);
  checker[Symbol.dispose]();
  await expect.poll(() => existsSync(`/proc/${checker.pid}`), { timeout: 120_000 }).toBe(false);
});
