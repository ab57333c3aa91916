/** Lets corosync outlast a gap in the network, and ends its wait for hosts that are silent on the LUN too. */
import type { Decision, Facts } from './facts.ts';
import { seconds } from './fence.ts';
import { isStill, type Witness } from './losses.ts';
import type { Sighting } from './view.ts';

/** Milliseconds that corosync adds to the token timeout for each host beyond two (`token_coefficient`). */
const perHost = 650;

export function decideGap(
  facts: Facts,
  luns: readonly Witness[],
): Pick<Decision, 'consensus' | 'stopsWaiting' | 'waits'> {
  const { now, times, ring } = facts;
  // One host with the short time ends the wait of all hosts that hear it.
  const isMixed = !ring.isUpgraded || luns.some((lun) => lun.isMixed && !lun.isJoining);
  if (facts.hasPowerFencing || isMixed || !luns.some(({ own }) => own !== undefined))
    return { consensus: undefined, stopsWaiting: false, waits: [] };
  const token = times.token + perHost * Math.max(ring.configured.length - 2, 0);
  const outlivesGap = luns.every(
    ({ own, users }) => own?.outlivesGap !== false && users.every(({ slot }) => slot.outlivesGap),
  );
  const consensus = Math.round(Math.max((outlivesGap ? times.gap : times.gap / 2) - token, 1.2 * token));
  const silence = now - (ring.silentSince ?? now);
  if (silence < times.late / 2) return { consensus, stopsWaiting: false, waits: [] };

  const fresh = luns.filter(({ isFresh }) => isFresh);
  // corosync drops every host that has not answered since its last attempt. So only one host ends the wait, and not just after it began.
  const isDue = silence >= Math.max(times.dead, token + 2 * times.beat);
  const stopsWaiting = isDue && leadsSurvivors(facts, fresh);
  const start = `The cluster's network has been silent for ${seconds(silence)}.`;
  const end = `The cluster waits up to ${seconds(token + consensus - silence)} more`;
  const wait = `${start} ${end}${fresh.length === 0 ? ', because this host has lost the storage too' : ' for hosts that still write to the LUN'}.`;
  return { consensus, stopsWaiting, waits: [wait] };
}

/** Whether the hosts that are alive hear each other, could continue without the silent ones, and have this host as their lowest. */
function leadsSurvivors(facts: Facts, fresh: readonly Witness[]): boolean {
  const { now, times, ring, self } = facts;
  const { present } = ring.quorum;
  if (fresh.length === 0) {
    // This host is reset in any case, so it must not end the wait of others.
    if (facts.luns.some(({ isReplaced }) => isReplaced)) return false;
    // Without the storage, only a majority continues. The ports of a switch return one after the other.
    const heard = [...present].filter((host) => host === self || ring.heard.includes(host));
    return (
      heard.length < present.size &&
      heard.length * 2 > ring.expectedVotes &&
      now - ring.heardSince >= times.late &&
      !hasJustBeaten(facts, heard) &&
      self === Math.min(...heard)
    );
  }
  const beating = new Map<number, Sighting>();
  for (const lun of fresh) {
    for (const user of lun.users)
      if (present.has(user.host) && lun.view && !isStill(facts, lun, lun.view, user))
        beating.set(user.host, user);
  }
  const alive = [self, ...beating.keys()];
  const hearsAll = (host: number, heard: readonly number[]): boolean =>
    alive.every((other) => other === host || heard.includes(other));
  const isWhole =
    hearsAll(self, ring.heard) && [...beating].every(([host, { slot }]) => hearsAll(host, slot.heard));
  const silent = [...present].filter((host) => !alive.includes(host) && !ring.heard.includes(host));
  return (
    isWhole && silent.length > 0 && silent.length * 2 <= ring.expectedVotes && self === Math.min(...alive)
  );
}

/** Whether a host that is not heard wrote a heartbeat a short time ago. A short outage of the array must not cost that host. */
function hasJustBeaten({ now, times, luns, leases }: Facts, heard: readonly number[]): boolean {
  // The majority renews its leases only after the wait.
  const timeout = Math.min(times.dead, ...[...leases.values()].map((lease) => lease - times.late));
  return luns.some(({ view }) =>
    view?.peers.some(({ host, changedAt }) => !heard.includes(host) && now - changedAt < timeout),
  );
}
