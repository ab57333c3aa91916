import { expect, it } from 'vitest';
import { QuorumView } from '../witness/quorum-view.ts';
import { Stalemate } from './stalemate.ts';

/** Starts node 3 of three. Its dlm waits for a decision. */
function startHost(present: readonly number[], ask = async () => true) {
  const quorum = new QuorumView();
  quorum.count({ hosts: 3, twoNode: false, members: [1, 2, 3].map((nodeId) => ({ nodeId })) });
  quorum.update(present, 0);
  const resets: string[] = [];
  const host = { isUndecided: async () => true, reset: (why: string) => void resets.push(why) };
  const stalemate = new Stalemate(host, quorum, ask);
  return { quorum, resets, stalemate, propose: (goesOn: number) => stalemate.handle({ goesOn }, 3) };
}

it('keeps the chosen host while the others reset themselves', async () => {
  const { quorum, resets, propose } = startHost([1, 2, 3]);
  await propose(3);
  quorum.update([2, 3], 1);
  await propose(2);
  expect(resets).toEqual([]);
});

it('chooses again after a host has joined that missed the first choice', async () => {
  const { quorum, resets, propose } = startHost([2, 3]);
  await propose(3);
  quorum.update([1, 2, 3], 1);
  await propose(1);
  expect(resets).toEqual(['All hosts lost each other at the same time, and node 1 continues']);
});

it.each([
  ['is reset if the others answer, and so keep their locks', [1, 2, 3], 1],
  ['continues if the others are reset', [3], 0],
])('a host that proposes itself %s', async (_, afterwards, count) => {
  const { quorum, resets, stalemate } = startHost([1, 2, 3], async () => {
    if (afterwards.length < quorum.present.size) quorum.update(afterwards, 1);
    return true;
  });
  await stalemate.propose();
  expect(resets).toHaveLength(count);
});
