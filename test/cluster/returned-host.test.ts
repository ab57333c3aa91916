import { afterEach, expect, it, vi } from 'vitest';
import { fenceOnLun, type LunPath, register } from '../../cluster/reservations/index.ts';
import { keyOf } from '../../cluster/reservations/keys.ts';
import { FakeLun, FakePath } from './fake-lun.ts';
import { startLoneMonitor } from './lone-monitor.ts';

const key = keyOf('test', 2);

afterEach(() => vi.useRealTimers());

/** Node 2 of two, which is registered on the LUN and in contact with node 1. */
function startHost(pathsTo: () => readonly LunPath[]) {
  const guarded = {
    read: () => new Map([['lun1', key]]),
    note: () => {},
    forget: () => {},
    noteReplacement: () => {},
    readReplacement: () => undefined,
    noteUnsafe: () => {},
    readUnsafe: () => undefined,
  };
  const { contact, luns, kernel } = startLoneMonitor({ hosts: [1, 2], self: 2, guarded, pathsTo });
  return { contact, luns, resets: kernel.resets };
}

it('a host that was cut off fences its peer only after it has read its own registration', async () => {
  const path = new FakePath('a', new FakeLun());
  await register([path], key);
  let paths = [path];
  const { contact, luns, resets } = startHost(() => paths);
  const fence = async (): Promise<void> => {
    const answer = luns.fencing.awaitRight(1);
    await Promise.all([answer, vi.advanceTimersByTimeAsync(20_000)]);
  };
  vi.useFakeTimers({ toFake: ['performance'] });

  contact.quorum.update([2], performance.now());
  await luns.reach('lun1');
  await fence();

  paths = [];
  await luns.reach('lun1');
  await expect(fence()).rejects.toThrow('has not read its registration on the LUN lun1');
  contact.quorum.update([1, 2], performance.now());
  await expect(fence()).rejects.toThrow('has not read its registration on the LUN lun1');

  paths = [path];
  vi.advanceTimersByTime(1);
  await luns.reach('lun1');
  await fence();
  expect(resets).toEqual([]);
});

it('a host that is cut off from an older version does not register again, and is reset after its fence', async () => {
  const lun = new FakeLun();
  const [own, winner] = [new FakePath('own', lun), new FakePath('winner', lun)];
  await register([own], key);
  const { contact, luns, resets } = startHost(() => [own]);
  await luns.reach('lun1');
  lun.forget();
  contact.quorum.update([2], performance.now());
  await luns.reach('lun1');
  expect([lun.keys.size, resets]).toEqual([0, []]);

  await register([winner], contact.contender(1).key);
  await fenceOnLun([winner], contact.contender(1), contact.self);
  expect((await luns.fencing.fence(1)).done).toEqual([]);
  expect([lun.takesWrite('winner'), lun.takesWrite('own')]).toEqual([true, false]);
  expect(resets).toEqual(['Its registration on the LUN lun1 was taken away']);
});
