import { expect, it } from 'vitest';
import { Contact } from '../../cluster/monitor/contact.ts';
import { Luns } from '../../cluster/monitor/luns.ts';
import type { Peers } from '../../cluster/monitor/peers.ts';
import { fenceOnLun, type LunPath, register } from '../../cluster/reservations/index.ts';
import { keyOf } from '../../cluster/reservations/keys.ts';
import { FakeLun, FakePath } from './fake-lun.ts';

const key = keyOf('pool', 2);

/** Node 2 of two, which is registered on the LUN and in contact with node 1. */
function startHost(pathsTo: () => readonly LunPath[]) {
  const contact = new Contact();
  const members = [1, 2].map((nodeId) => ({ nodeId, name: `host${nodeId}`, online: true }));
  contact.facts = { name: 'pool', nodeId: 2, hosts: 2, twoNode: true, quorate: true, gone: [], members };
  contact.peers = { awaitMessages: async () => {} } as unknown as Peers;
  contact.quorum.count(contact.facts);
  contact.quorum.update([1, 2], performance.now());
  const resets: string[] = [];
  const luns = new Luns(
    {
      guarded: { read: () => new Map([['lun1', key]]), note: () => {}, forget: () => {} },
      pathsTo,
      suspendWrites: async () => {},
      resumeWrites: async () => {},
      leavePaths: async () => {},
      storageTimeout: 120_000,
      hasLeftoverLocks: async () => false,
      reset: (why) => resets.push(why),
    },
    contact,
  );
  return { contact, luns, resets };
}

it('a host that was cut off fences its peer only after it has read its own registration', async () => {
  const path = new FakePath('a', new FakeLun());
  await register([path], key);
  let paths = [path];
  const { contact, luns, resets } = startHost(() => paths);
  const fence = () => luns.requireUnfenced(1);

  contact.quorum.update([2], performance.now());
  await luns.reach('lun1');
  expect(fence).not.toThrow();

  paths = [];
  await luns.reach('lun1');
  expect(fence).toThrow('has not read its registration on the LUN lun1');
  contact.quorum.update([1, 2], performance.now());
  expect(fence).toThrow('has not read its registration on the LUN lun1');

  paths = [path];
  await luns.reach('lun1');
  expect(fence).not.toThrow();
  expect(resets).toEqual([]);
});

it('a host that is fenced while it registers again cannot fence the winner after a failure of its path', async () => {
  const lun = new FakeLun();
  const [own, winner] = [new FakePath('own', lun), new FakePath('winner', lun)];
  await register([own], key);
  let phase: 'before' | 'silent' | 'after' = 'before';
  const path: LunPath = {
    name: 'own',
    isInUse: true,
    async command(block, transfer) {
      if (phase === 'silent') throw new Error('own does not answer');
      const isRegistration = block[0] === 0x5f;
      if (phase === 'before' && isRegistration) {
        await register([winner], contact.contender(1).key);
        await fenceOnLun([winner], contact.contender(1), contact.self);
        phase = 'silent';
      }
      return await own.command(block, transfer);
    },
  };
  const { contact, luns, resets } = startHost(() => [path]);
  lun.forget();
  contact.quorum.update([2], performance.now());
  await luns.reach('lun1');
  expect(lun.takesWrite('own')).toBe(true);

  phase = 'after';
  expect((await luns.takeAway(1)).done).toEqual([]);
  expect([lun.takesWrite('winner'), lun.takesWrite('own')]).toEqual([true, false]);
  await luns.reach('lun1');
  expect(resets).toEqual(['Its registration on the LUN lun1 was taken away']);
});
