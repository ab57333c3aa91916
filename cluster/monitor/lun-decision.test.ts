import { describe, expect, it } from 'vitest';
import type { Registrations } from '../reservations/index.ts';
import { type LunFacts, mustSuspend, nextStep } from './lun-decision.ts';
import { QuorumView } from './quorum-view.ts';

const peer = '0x0000000000000002' as Registrations['others'][number];
const missing: Registrations = { own: 0, others: [], reservation: undefined };

/** How a host of a cluster has stood: `cut off` from its peers, or cut off `before` it last saw its key. */
function standing(hosts: 2 | 3, history: 'in touch' | 'cut off' | 'was cut off'): QuorumView {
  const members = Array.from({ length: hosts }, (_, index) => ({ nodeId: index + 1 }));
  const all = members.map(({ nodeId }) => nodeId);
  const view = new QuorumView();
  view.count({ hosts, twoNode: hosts === 2, members });
  view.update(all, 100);
  if (history !== 'in touch') view.update([1], 2_000);
  if (history === 'was cut off') view.update(all, 3_000);
  return view;
}

function facts(changes: Partial<LunFacts>): LunFacts {
  return {
    found: missing,
    wasMissing: false,
    hasStrangers: false,
    seenAt: 1_000,
    quorum: standing(3, 'in touch'),
    hearsPeers: true,
    hasNotes: false,
    hasWonEarlierLuns: true,
    ...changes,
  };
}

describe('a host of three', () => {
  it('stays as long as the LUN has its key, also when it is cut off', () => {
    const found = { ...missing, own: 1 };
    expect(nextStep(facts({ found, quorum: standing(3, 'cut off') }))).toBe('keep');
  });

  it('asks its peers first when its key is missing', () => {
    expect(nextStep(facts({ hearsPeers: undefined }))).toBe('ask-peers');
  });

  it('registers again when it has been in touch since it saw its key', () => {
    expect(nextStep(facts({}))).toBe('register');
    expect(nextStep(facts({ found: { ...missing, others: [peer] } }))).toBe('register');
    expect(nextStep(facts({ quorum: standing(3, 'was cut off'), seenAt: 4_000 }))).toBe('register');
  });

  it('is reset when its peers may have fenced it since', () => {
    expect(nextStep(facts({ quorum: standing(3, 'was cut off') }))).toBe('reset');
    const found = { ...missing, others: [peer] };
    expect(nextStep(facts({ found, quorum: standing(3, 'cut off') }))).toBe('reset');
    expect(nextStep(facts({ found, hearsPeers: false }))).toBe('reset');
  });

  it('trusts a registration that has failed half-way only if it has been in touch', () => {
    const halfWay = { found: { ...missing, own: 1 }, wasMissing: true };
    expect(nextStep(facts(halfWay))).toBe('register');
    expect(nextStep(facts({ ...halfWay, quorum: standing(3, 'was cut off') }))).toBe('withdraw');
  });

  it('waits on an empty LUN as long as it cannot know', () => {
    expect(nextStep(facts({ quorum: standing(3, 'cut off') }))).toBe('wait');
    expect(nextStep(facts({ hearsPeers: false }))).toBe('wait');
  });

  it('is reset when another cluster has taken over the SR', () => {
    expect(nextStep(facts({ found: { ...missing, others: [peer] }, hasStrangers: true }))).toBe('reset');
  });
});

describe('a host of two', () => {
  const two = { hasNotes: true, quorum: standing(2, 'cut off') };

  it('reads the note on a LUN that has forgotten both hosts', () => {
    expect(nextStep(facts(two))).toBe('ask-note');
    expect(nextStep(facts({ ...two, quorum: standing(2, 'was cut off') }))).toBe('ask-note');
  });

  it('leaves the race to the first LUN that both hosts share', () => {
    expect(nextStep(facts({ ...two, hasWonEarlierLuns: false }))).toBe('wait');
  });

  it('is reset when the other host has reserved the LUN, or has registered without it', () => {
    expect(nextStep(facts({ ...two, found: { ...missing, reservation: { holder: peer } as never } }))).toBe(
      'reset',
    );
    expect(nextStep(facts({ ...two, found: { ...missing, others: [peer] } }))).toBe('reset');
  });
});

it('a host suspends its writes only while a registered peer may be fencing it', () => {
  const shared = { ...missing, own: 1, others: [peer] };
  expect(mustSuspend(shared, standing(3, 'cut off'))).toBe(true);
  expect(mustSuspend(shared, standing(3, 'in touch'))).toBe(false);
  expect(mustSuspend({ ...missing, own: 1 }, standing(2, 'cut off'))).toBe(false);
});
