/** The locks are real. The clock is a fake, so that minutes pass at once. */
import { closeSync, openSync } from 'node:fs';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { tryLock } from '../../src/locks/flock.ts';
import { catalogLockFile } from '../../volume/layout/sr-folder.ts';
import { writeChangeCount } from '../../volume/store/generation.ts';
import { lockCatalog } from '../../volume/store/lock.ts';
import { VolumeHost } from '../support/volume-host.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

/** Seconds until other calls stop changing the catalog, and until they release its lock. */
interface Others {
  readonly change: number;
  readonly hold: number;
}

/** Asks for the lock behind other calls, and returns the seconds until it was taken. */
async function waitBehind({ change, hold }: Others, timeout?: number): Promise<number> {
  using host = new VolumeHost();
  await host.makeSr();
  using held = new DisposableStack();
  expect(tryLock(held.adopt(openSync(catalogLockFile(host.path), 'r'), closeSync), 'exclusive')).toBe(true);
  let seconds = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => {
    seconds += 10;
    if (seconds < change) writeChangeCount(host.path, 1000 + seconds);
    if (seconds >= hold) held.dispose();
    return seconds * 1000;
  });
  using _lock = await lockCatalog(host.path, 'exclusive', timeout);
  return seconds;
}

describe('a call that misses its turn for the catalog', () => {
  it('waits for minutes while other calls change it', async () => {
    expect(await waitBehind({ change: 300, hold: 300 })).toBeGreaterThanOrEqual(300);
  });

  it.each([0, 100])('names the holder that hangs after %i s', async (change) => {
    await expect(waitBehind({ change, hold: change + 150 })).rejects.toMatchObject({
      name: 'LockTimeout',
      message: expect.stringMatching(`^Process ${process.pid} .* has held the catalog `),
    });
  });

  it('gives up after ten minutes, and blames no single holder', async () => {
    await expect(waitBehind({ change: 900, hold: 900 })).rejects.toMatchObject({
      name: 'LockTimeout',
      message: expect.stringMatching(/^Other calls have kept the catalog .* busy for 600 s/),
    });
  });

  it('keeps to a timeout of its own', async () => {
    await expect(waitBehind({ change: 50, hold: 50 }, 5000)).rejects.toMatchObject({ name: 'LockTimeout' });
  });
});
