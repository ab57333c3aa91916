import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  type LunPath,
  leaveLun,
  preempt,
  readRegistrations,
  register,
  reserve,
  unregister,
} from '../../cluster/reservations/index.ts';
import { startTgtd, type Tgtd } from '../../native/test/tgtd.ts';
import { long } from '../support/long.ts';
import { SessionPath, sharedTarget } from './lun-hosts.ts';

const [keyA, keyB] = ['6732aaaaaaaa0001', '6732aaaaaaaa0002'];
let open: AsyncDisposableStack;
let tgtd: Tgtd;

beforeEach(async () => {
  open = new AsyncDisposableStack();
  tgtd = open.use(await startTgtd());
  await tgtd.addLun(await tgtd.addTarget(sharedTarget), { lun: 1, size: 1 << 20 });
});
afterEach(() => open.disposeAsync());

async function connect(name: string): Promise<SessionPath> {
  return open.use(await SessionPath.open(tgtd.portal, name));
}

describe('a LUN with reservations, of a real tgtd', () => {
  test('gets no registration by a path that was made for another LUN', async () => {
    const session = await connect('a');
    const pathTo = (scsiId: string): LunPath => ({
      ...{ name: 'a', isInUse: true, scsiId },
      command: (block, transfer) => session.command(block, transfer),
    });
    // tgt forms the id from the numbers of the target and the LUN.
    await expect(register([pathTo('360000000000000000e00000000010002')], keyA)).rejects.toMatchObject({
      name: 'LunReplaced',
    });
    expect(await readRegistrations([session], keyA)).toMatchObject({ own: 0 });
    expect(await register([pathTo('360000000000000000e00000000010001')], keyA)).toEqual(['a']);
  });

  test('takes writes by every path of the hosts that are registered, and by no other', async () => {
    const [a1, a2, b, stranger] = [
      await connect('a'),
      await connect('a'),
      await connect('b'),
      await connect('c'),
    ];
    expect(await register([a1, a2], keyA)).toEqual([a1.name, a2.name]);
    await register([b], keyB);
    await reserve([a1, a2], keyA);
    await reserve([b], keyB);
    expect(await Promise.all([a1, a2, b, stranger].map((path) => path.mayWrite()))).toEqual([
      true,
      true,
      true,
      false,
    ]);
    expect(await readRegistrations([b], keyB)).toMatchObject({ own: 1, others: [keyA] });
    expect(await readRegistrations([a1], keyA)).toMatchObject({ own: 2, others: [keyB] });
  });

  test('takes no write of a host any more whose registrations were taken away, by none of its paths', async () => {
    const [a, b1, b2] = [await connect('a'), await connect('b'), await connect('b')];
    await register([a], keyA);
    await register([b1, b2], keyB);
    await reserve([b1], keyB);
    await preempt([a], keyA, keyB);
    expect(await Promise.all([a, b1, b2].map((path) => path.mayWrite()))).toEqual([true, false, false]);
    await expect(preempt([b1, b2], keyB, keyA)).rejects.toMatchObject({ name: 'Preempted' });
    // Once more, as after an answer that was lost.
    await preempt([a], keyA, keyB);
    expect(await a.mayWrite()).toBe(true);
  });

  test('is reserved again by the next host when the one leaves that has reserved it', async () => {
    const [a, b, stranger] = [await connect('a'), await connect('b'), await connect('c')];
    await register([a], keyA);
    await register([b], keyB);
    await reserve([a], keyA);
    await unregister([a], keyA);
    expect((await readRegistrations([b], keyB)).reservation).toBeUndefined();
    await reserve([b], keyB);
    expect(await Promise.all([a, b, stranger].map((path) => path.mayWrite()))).toEqual([false, true, false]);
  });

  test('is left by a host that has started anew with nothing of what it was registered by before', async () => {
    const [before, a, b] = [await connect('a'), await connect('a'), await connect('b')];
    for (const path of [before, a]) await register([path], keyA);
    await register([b], keyB);
    await leaveLun([a], keyA);
    expect(await readRegistrations([b], keyB)).toMatchObject({ own: 1, others: [] });
    expect(await readRegistrations([b], keyA)).toMatchObject({ own: 0, others: [keyB] });
  });

  async function fenceEachOther(rounds: number): Promise<void> {
    const [a, b] = [await connect('a'), await connect('b')];
    const winners = { a: 0, b: 0 };
    for (let round = 0; round < rounds; round += 1) {
      await register([a], keyA);
      await register([b], keyB);
      await reserve([a], keyA);
      const [first, second] = round % 2 === 0 ? [a, b] : [b, a];
      const fence = (path: SessionPath): Promise<void> =>
        path === a ? preempt([a], keyA, keyB) : preempt([b], keyB, keyA);
      const results = await Promise.allSettled([fence(first), fence(second)]);
      const [aWrites, bWrites] = [await a.mayWrite(), await b.mayWrite()];
      expect([aWrites, bWrites].filter(Boolean)).toHaveLength(1);
      expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
      winners[aWrites ? 'a' : 'b'] += 1;
    }
    if (rounds >= 1000) expect(Math.min(winners.a, winners.b)).toBeGreaterThan(0);
  }

  test('lets exactly one of two hosts win that fence each other', () => fenceEachOther(20));
  test('lets exactly one of two hosts win that fence each other a thousand times', long, () =>
    fenceEachOther(1000),
  );
});
