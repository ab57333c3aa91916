import { expect, it } from 'vitest';
import { Contact } from '../../cluster/monitor/contact.ts';
import { Luns } from '../../cluster/monitor/luns.ts';
import { register } from '../../cluster/reservations/index.ts';
import { keyOf } from '../../cluster/reservations/keys.ts';
import { FakeLun, FakePath } from './fake-lun.ts';

it('a host that was cut off fences its peer only after it has read its own registration', async () => {
  const key = keyOf('pool', 2);
  const path = new FakePath('a', new FakeLun());
  await register([path], key);
  let paths = [path];
  const contact = new Contact();
  contact.quorum.count({ hosts: 2, twoNode: true, members: [{ nodeId: 1 }, { nodeId: 2 }] });
  const luns = new Luns(
    {
      guarded: { read: () => new Map([['lun1', key]]), note: () => {}, forget: () => {} },
      pathsTo: () => paths,
      suspendWrites: async () => {},
      resumeWrites: async () => {},
      leavePaths: async () => {},
      storageTimeout: 120_000,
      hasLeftoverLocks: async () => false,
      reset: (why) => expect.fail(why),
    },
    contact,
  );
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
});
