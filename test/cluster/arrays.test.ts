/** Behaviour of real arrays that tgt and LIO do not have, with a fake LUN. */
import { setImmediate as turn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import { guardedLuns } from '../../cluster/guard/guarded-luns.ts';
import type { Contact } from '../../cluster/monitor/contact.ts';
import type { Luns } from '../../cluster/monitor/luns.ts';
import {
  fenceOnLun,
  preempt,
  readRegistrations,
  register,
  registerAll,
  reserve,
  unregister,
} from '../../cluster/reservations/index.ts';
import { check, FakeLun, FakePath } from './fake-lun.ts';
import { startLoneMonitor } from './lone-monitor.ts';

const [own, other] = ['6732aaaaaaaa0001', '6732aaaaaaaa0002'];
const preemptAndAbort = 5;
let lun: FakeLun;
let a: FakePath;
let b: FakePath;
let others: FakePath;

beforeEach(async () => {
  lun = new FakeLun();
  [a, b, others] = [new FakePath('a', lun), new FakePath('b', lun), new FakePath('others', lun)];
});

it.each([
  ['has the LUN no more', check(5, 0x25)],
  ['is on standby', check(2, 4, 0x0b)],
])('a port that %s says nothing of the LUN, which other ports have', async (_what, answer) => {
  await register([a, b], own);
  a.says = () => answer;
  expect(await readRegistrations([a, b], own)).toMatchObject({ own: 2 });
  await expect(readRegistrations([a], own)).rejects.toMatchObject({ name: 'LunSilent' });
});

it('distinguishes a LUN without reservations from a silent one', async () => {
  a.says = () => check(5, 0x20);
  await expect(readRegistrations([a], own)).rejects.toMatchObject({ name: 'ReservationsUnsupported' });
});

it('fences with PREEMPT AND ABORT even if the array aborts the first command', async () => {
  await register([a], own);
  await register([others], other);
  let left = 1;
  a.says = (action) => (action === preemptAndAbort && left-- > 0 ? check(0x0b, 0x47) : undefined);
  await preempt([a], own, other);
  expect(lun.asked.slice(2)).toEqual([preemptAndAbort]);
  expect([...lun.keys.values()]).toEqual([own]);
});

it('keeps registrations through a power loss, even after a host has left or a command was aborted', async () => {
  let left = 1;
  a.says = (action) => (action === 6 && left-- > 0 ? check(0x0b, 0x47) : undefined);
  await register([others], other);
  await register([a], own);
  lun.losePower();
  expect([...lun.keys.values()]).toEqual([other, own]);
  await unregister([others], other);
  lun.losePower();
  expect([...lun.keys.values()]).toEqual([own]);
});

it('counts a path as unregistered if the array has no room for it', async () => {
  lun.room = 1;
  expect(await register([a, b], own)).toEqual(['a']);
});

it('refuses to begin with a LUN that has no room for one of the paths', async () => {
  lun.room = 1;
  await expect(registerAll([a, b], own)).rejects.toThrow('stores no more registrations (b)');
});

it('refuses to begin while a path times out, but not if its port lacks the LUN', async () => {
  b.says = () => {
    throw new Error('b does not answer within 8 s');
  };
  await expect(registerAll([a, b], own)).rejects.toMatchObject({ name: 'LunSilent' });
  b.says = () => check(5, 0x25);
  expect(await registerAll([a, b], own)).toEqual(['a']);
});

it('fences the second of two hosts even if the first path is not registered', async () => {
  await register([b], own);
  await register([others], other);
  await reserve([b], own);
  await fenceOnLun([a, b], { key: own, place: 0 }, { key: other, place: 1 });
  expect([...lun.keys.values()]).toEqual([own]);
});

/** The LUNs of node 1 of three. `registerUsers` stands for the other hosts, and answers the nodes that have registered. */
function startNode(paths: readonly FakePath[], registerUsers: (contact: Contact) => Promise<number[]>) {
  return startLoneMonitor({
    hosts: [1, 2, 3],
    self: 1,
    guarded: guardedLuns,
    pathsTo: () => paths,
    registerUsers,
  });
}

const startHost = (...words: Parameters<typeof startNode>): Luns => startNode(...words).luns;

it('registers only once if the array keeps one registration for two paths', async () => {
  const luns = startHost([a, new FakePath('b', lun, 'a')], async () => [1]);
  await luns.guard('lun1');
  const look = () => luns.reach('lun1');
  await look();
  const before = lun.asked.length;
  for (let times = 0; times < 5; times += 1) expect(await look()).toEqual({ done: ['lun1'], failed: {} });
  expect(lun.asked).toHaveLength(before);
  await luns.release('lun1');
});

it('reports an array that lists its key, and refuses its writes after a reconnect', async () => {
  const paths = [a];
  const luns = startHost(paths, async () => [1]);
  await luns.guard('lun1');
  const look = async (): Promise<unknown> => {
    for (let beats = 0; beats < 12; beats += 1) await luns.reach('lun1');
    return luns.referee.luns.get('lun1')?.state;
  };
  paths[0] = new FakePath('a', lun, 'the new connection');
  expect(await look()).toEqual({ state: 'unknown', why: expect.stringContaining('refuses its writes') });
  paths[0] = a;
  expect(await look()).toEqual({ state: 'well' });
  await luns.release('lun1');
});

it('registers a path again that the array forgets while another path registers', async () => {
  const luns = startHost([a, b], async () => [1]);
  await luns.guard('lun1');
  lun.forget();
  b.says = (action) => {
    if (action !== 6) return undefined;
    b.says = () => undefined;
    lun.forget();
    return undefined;
  };
  await luns.reach('lun1');
  expect((await luns.beRegistered('lun1')).done).toEqual(['lun1']);
  expect([...lun.keys.keys()].sort()).toEqual(['a', 'b']);
  await luns.release('lun1');
});

it('stops a slow fence of a host that has restarted and registered again', async () => {
  let restart = (): void => {};
  const luns = startHost([a], async (contact) => {
    await register([others], contact.contender(2).key);
    restart = () => {
      contact.quorum.update([1, 3], performance.now());
      contact.quorum.update([1, 2, 3], performance.now());
    };
    return [1, 2];
  });
  await luns.guard('lun1');
  // Node 2 is online when the fence begins, because it has returned with stale locks.
  const fence = luns.fencing.fence(2);
  restart();
  expect((await fence).failed).toEqual({ lun1: expect.stringContaining('has joined the cluster meanwhile') });
  expect(lun.takesWrite('others')).toBe(true);
  await luns.release('lun1');
});

it('stops the fence of an attach if the lost host joins again', async () => {
  let join = (): void => {};
  const luns = startHost([a], async (contact) => {
    await register([others], contact.contender(2).key);
    contact.quorum.update([1, 3], performance.now());
    join = () => contact.quorum.update([1, 2, 3], performance.now());
    return [1, 2];
  });
  await luns.guard('lun1');
  await luns.release('lun1');
  a.says = (action) => {
    if (action !== preemptAndAbort) return undefined;
    a.says = () => undefined;
    join();
    return check(0x0b, 0x47);
  };
  await expect(luns.guard('lun1')).rejects.toThrow('has joined the cluster meanwhile');
  expect([...lun.keys.keys()]).toEqual(['others']);
});

it('lets a healthy host write if the array forgets it again during a fence', async () => {
  let forgetsAgain = false;
  const luns = startHost([a], async (contact) => {
    await register([others], contact.contender(2).key);
    if (forgetsAgain) lun.keys.delete('others');
    return [1, 2];
  });
  await luns.guard('lun1');
  lun.forget();
  forgetsAgain = true;
  expect((await luns.fencing.fence(3)).failed).toEqual({
    lun1: expect.stringContaining('forgotten node 2 again'),
  });
  expect(lun.takesWrite('others')).toBe(true);
  forgetsAgain = false;
  expect(await luns.fencing.fence(3)).toEqual({ done: ['lun1'], failed: {} });
  expect([lun.takesWrite('others'), lun.takesWrite('a third')]).toEqual([true, false]);
  await luns.release('lun1');
});

it('lets a host write that was lost for a moment, and has missed the request to register', async () => {
  let isMissed = true;
  const luns = startHost([a], async (contact) => {
    if (!isMissed) await register([others], contact.contender(2).key);
    else for (const hosts of [[1], [1, 2, 3]]) contact.quorum.update(hosts, performance.now());
    return isMissed ? [1] : [1, 2];
  });
  await luns.guard('lun1');
  expect(luns.list).toMatchObject([{ state: 'open' }]);
  expect(lun.takesWrite('others')).toBe(true);
  isMissed = false;
  await luns.guard('lun1');
  expect([lun.takesWrite('others'), lun.takesWrite('a third')]).toEqual([true, false]);
  await luns.release('lun1');
});

describe("an array gives the LUN's number to another LUN", () => {
  it.each([
    ['all paths', [0, 1]],
    ['the first path', [0]],
    ['the second path', [1]],
  ])('on %s: the host leaves that LUN alone, and is reset when its own is back', async (_paths, indexes) => {
    const foreign = new FakeLun('foreign');
    const moved = [a, b].filter((_, index) => indexes.includes(index));
    const { luns, kernel } = startNode([a, b], async () => [1]);
    const look = async (): Promise<void> => {
      await luns.reach('lun1');
      await turn();
    };
    await luns.guard('lun1');
    for (const path of moved) path.lun = foreign;
    await look();
    expect(kernel).toEqual({ isSuspended: true, resets: [] });
    await look();
    await expect(luns.guard('lun1')).rejects.toThrow('leads to the LUN 1foreign, and not to 1fake');
    expect(luns.list).toMatchObject([{ state: 'replaced' }]);
    expect([foreign.asked, kernel]).toEqual([[], { isSuspended: true, resets: [] }]);
    for (const path of moved) path.lun = lun;
    await look();
    expect(kernel).toEqual({
      isSuspended: true,
      resets: [expect.stringContaining('may have used another LUN')],
    });
    await luns.release('lun1');
  });

  it('and its own is back while the monitor restarts: the host is reset', async () => {
    const before = startHost([a, b], async () => [1]);
    await before.guard('lun1');
    a.lun = new FakeLun('foreign');
    await before.reach('lun1');
    await turn();
    a.lun = lun;
    const { luns, kernel } = startNode([a, b], async () => [1]);
    await luns.reach('lun1');
    expect(kernel).toEqual({
      isSuspended: true,
      resets: [expect.stringContaining('may have used another LUN')],
    });
    await luns.release('lun1');
    await luns.guard('lun1');
    const later = startHost([a, b], async () => [1]);
    expect(await later.reach('lun1')).toEqual({ done: ['lun1'], failed: {} });
    await later.release('lun1');
  });

  it('before an attach, which is refused', async () => {
    const foreign = new FakeLun('foreign');
    b.lun = foreign;
    await expect(startHost([a, b], async () => [1]).guard('lun1')).rejects.toMatchObject({
      name: 'LunReplaced',
    });
    expect([foreign.keys.size, lun.keys.size]).toEqual([0, 0]);
  });

  it.each([
    ['has no page with the id', check(5, 0x24)],
    ['sends the id of its LUN 0', { status: 0, data: Buffer.from('7f830008020100044c554e30', 'hex') }],
  ])('is not assumed if a port %s', async (_what, answer) => {
    const { luns, kernel } = startNode([a, b], async () => [1]);
    await luns.guard('lun1');
    a.says = () => answer;
    await luns.reach('lun1');
    expect([luns.list, kernel]).toEqual([
      [{ scsiId: 'lun1', state: 'well' }],
      { isSuspended: false, resets: [] },
    ]);
    await luns.release('lun1');
  });
});
