/** The rules of docs/fencing.md and docs/high-availability.md, each with a change of the source that removes it. */
import { registerHooks } from 'node:module';

/** A file below `cluster/`, a text that it has exactly once, and the replacement. */
type Removal = readonly [file: string, text: string, replacement: string];

export const rules: Readonly<Record<string, Removal>> = {
  'register every path': [
    'reservations/registrations.ts',
    'return Promise.allSettled(\n    paths.map(',
    'return Promise.allSettled(\n    paths.slice(0, 1).map(',
  ],
  'refuse a LUN without room for all paths': [
    'reservations/registrations.ts',
    'result.reason instanceof NoRoom',
    'false',
  ],
  'refuse a LUN while a path does not answer': [
    'reservations/registrations.ts',
    '!hasAnswered &&',
    'false &&',
  ],
  'check the id of the path that answers': ['monitor/lun-reader.ts', 'await identify(path);', ''],
  'check the ids of the other paths': ['monitor/lun-reader.ts', '!path.isInUse ||', 'true ||'],
  'reserve the LUN': ['reservations/registrations.ts', 'await reserveBy(path, own);', 'return;'],
  'reserve only after all hosts are registered': [
    'monitor/lun-keeper.ts',
    'await this.#contact.inTouch().peers.registerUsers(scsiId);',
    '[];',
  ],
  'wait for paths that are not registered yet': [
    'monitor/lun-registration.ts',
    'isInUse && !this.#registered.has(name)',
    'false',
  ],
  'remove the registrations of a lost host': [
    'reservations/registrations.ts',
    'if (!keys.includes(victim)) return;',
    'return;',
  ],
  'abort the queued writes of a fenced host': [
    'reservations/commands.ts',
    'preemptAndAbort: 5',
    'preemptAndAbort: 4',
  ],
  'fence only on an answer of every host': [
    'monitor/peers.ts',
    'if (left === undefined) end.resolve();',
    "if (left === undefined || 'fence' in task) end.resolve();",
  ],
  'ask other ports if one lacks the LUN': [
    'reservations/commands.ts',
    '[0x20, 0x24, 0x26]',
    '[0x20, 0x24, 0x25, 0x26]',
  ],
  'register also without APTPL': [
    'reservations/commands.ts',
    '? await send(0) : outcome',
    '? outcome : outcome',
  ],
  'reset a host that has lost a LUN': ['monitor/luns.ts', 'if (hasLasted(lun.reachedSince))', 'if (false)'],
  'give a host time to connect after an outage of the array': [
    'monitor/luns.ts',
    'if (hasLasted(lun.reachedSince))',
    'if (true)',
  ],
  'renew forgotten registrations': [
    'witness/own-state.ts',
    "found.own > 0 ? 'keep' : 'register'",
    "found.own > 0 ? 'keep' : 'wait'",
  ],
  'keep a host if no other host reaches the LUN': [
    'monitor/luns.ts',
    'await this.#contact.inTouch().peers.ask({ reach: lun.scsiId });',
    '',
  ],
  'reset a host without dlm_controld': ['monitor/luns.ts', 'this.#guarded.length > 0 &&', 'false &&'],
  'wait for a gap in the network': ['witness/gap.ts', 'facts.hasPowerFencing || isMixed ||', 'true ||'],
  'stop waiting for dead hosts': ['witness/gap.ts', 'isDue && leadsSurvivors(facts, fresh)', 'false'],
  'stop waiting only for hosts that are silent on the LUN': [
    'witness/gap.ts',
    'isDue && leadsSurvivors(facts, fresh)',
    'isDue',
  ],
  'keep waiting during a short outage of the array': [
    'witness/gap.ts',
    '!hasJustBeaten(facts, heard)',
    'true',
  ],
  'hold dlm_controld during a gap': [
    'witness/decide.ts',
    'holdsDlm: holdsDlm(facts, luns)',
    'holdsDlm: false',
  ],
  'suspend writes while others may fence': [
    'witness/own-state.ts',
    'if (now - lun.safeAt >= times.late) return',
    'if (false) return',
  ],
  'reset a host that finds a mark': ['witness/own-state.ts', 'if (marker !== undefined)', 'if (false)'],
  'reset a host after the longest gap': [
    'witness/own-state.ts',
    'now - lun.safeAt >= times.gap &&',
    'false &&',
  ],
  'wait for the reset of a host if the array forgets': [
    'witness/fence.ts',
    'lun.isPersistent ? 0 :',
    'true ? 0 :',
  ],
  'remove a key only after its host is silent': [
    'witness/fence.ts',
    '!loss.isStill || silence < times.late + 2 * times.beat',
    'false',
  ],
  'let the larger side continue': ['witness/sides.ts', 'if (rival !== undefined)', 'if (false)'],
  'count a restarted host for both sides of a ring': ['witness/sides.ts', ', ...restarted]', ']'],
  'know a restarted host by its lack of SRs': ['witness/sides.ts', 'mounted.get(id)?.length === 0', 'false'],
  'let the other hosts name their side': [
    'witness/sides.ts',
    'running.length > 0 && facts.now - changedAt < facts.times.late',
    'false',
  ],
  'attach no LUN that another part of the cluster uses': [
    'monitor/lun-entry.ts',
    'host === undefined && isSeen &&',
    'isSeen &&',
  ],
  'remove a fenced host that has registered again': [
    'witness/decide.ts',
    '...staleKeys(facts, lun)',
    '...[]',
  ],
  'ask dlm for a split that the monitors have missed': ['monitor/monitor.ts', 'facts.twoNode &&', 'false &&'],
  'distrust the first answers of corosync after a silence': ['witness/sides.ts', ' && isProven', ''],
  'renew a lease before a dead path is registered': ['monitor/watched-lun.ts', ' && !hasKey', ''],
  'let a host give way after its freeze': ['witness/sides.ts', 'side.length <= 1 &&', 'false &&'],
  'recall a freeze from before the start of the monitor': [
    'monitor/monitor.ts',
    'this.#contact.ring.recallFreeze();',
    '',
  ],
  'let a host give way after its outage': ['witness/sides.ts', 'ended - began >= times.late', 'false'],
  'choose one of the hosts that give way': ['witness/sides.ts', 'loss.host < facts.self', 'true'],
  'wait for a majority that has lost only the storage': [
    'witness/sides.ts',
    'stranded.size > side.length',
    'false',
  ],
  'hold dlm_controld while the monitor cannot join': [
    'witness/own-state.ts',
    'ring.changedAt < ring.startedAt',
    'false',
  ],
  'hold dlm_controld until a new monitor has read a LUN': [
    'witness/own-state.ts',
    'isNew && may',
    'false && may',
  ],
  'let a new monitor trust only slots that have changed': [
    'witness/losses.ts',
    'user.hasChanged ||',
    'true ||',
  ],
  'let a new monitor read all hosts before it fences': [
    'witness/sides.ts',
    'mayHaveMissedSplit(facts, luns)',
    'false',
  ],
  'count a restarted host again although its old slot is marked': ['witness/sides.ts', ' && !isOutdated', ''],
  'renew no lease by hosts that have booted since a split': [
    'witness/quorum-view.ts',
    '!this.hasRival && ',
    '',
  ],
  'keep a side during a second wait of corosync': [
    'witness/decide.ts',
    '(ring.heard.length > 0 ? 2 : 1)',
    '1',
  ],
  'hold dlm until the ring is steady': [
    'witness/own-state.ts',
    'now - ring.steadyAt >=',
    'now - ring.answeredAt >=',
  ],
  'count the longest gap across a restart of the monitor': [
    'monitor/luns.ts',
    'host.guarded.readUnsafe(scsiId)',
    'undefined',
  ],
  'try a failed note again': [
    'monitor/referee.ts',
    'lun.isNotedUnsafe = undefined',
    'lun.isNotedUnsafe = isUnsafe',
  ],
  'start with a majority': [
    'witness/decide.ts',
    'quorum.present.size * 2 > configured.length ||',
    'false ||',
  ],
  'give quorum to the last hosts': [
    'witness/decide.ts',
    'missing === 0 || (hasWon && missing * 2 < expectedVotes)',
    'false',
  ],
  'plug SRs when quorum arrives': ['pool/late-plug.ts', 'awaited.length > 0 && isQuorate()', 'false'],
  'renew a lease only by the LUN or a quorum': [
    'ha/lease.ts',
    ' && quorum.isBacked && !quorum.wasInDoubtSince(before)',
    '',
  ],
  'pass the lease on to the next monitor': ['ha/lease.ts', 'host.store.readRenewal() ?? ', ''],
  'renew no lease by a restart': ['ha/lease.ts', 'host.store.readRenewal()', 'performance.now()'],
  'call a disarmed host dead after the longest gap': [
    'ha/lost-hosts.ts',
    'silence >= this.#cluster.gap + byWatchdog',
    'false',
  ],
  'call a host dead only after its lease': ['ha/lost-hosts.ts', '>= state.timeout + margin', '>= 0'],
  'give up the role without the management network': [
    'ha/xapi-health.ts',
    'isIsolated && isWatched()',
    'false',
  ],
  'keep the role if most hosts lack the management network': [
    'monitor/monitor.ts',
    '.length * 2 > contact.quorum.present.size',
    '.length >= 0',
  ],
  'keep the role if the management network has returned meanwhile': [
    'monitor/monitor.ts',
    '!(await this.#hasManagement()),',
    'true,',
  ],
  'keep the role while the ports of a switch return': [
    'ha/xapi-health.ts',
    'isolations + 1',
    'isolations + 2',
  ],
  'remember another LUN over a restart of the monitor': [
    'monitor/luns.ts',
    'host.guarded.readReplacement(scsiId)',
    'undefined',
  ],
  'elect a coordinator only with a quorum': ['ha/election.ts', 'await replica.exchangeBefore(end);', ''],
};

/** Removes a rule from the modules that this process loads afterwards. */
export function removeRule(name: string): void {
  const removal = rules[name];
  if (removal === undefined) throw new Error(`There is no rule "${name}".`);
  const [file, text, replacement] = removal;
  const url = new URL(`../../../cluster/${file}`, import.meta.url).href;
  registerHooks({
    load(loaded, context, next) {
      const module = next(loaded, context);
      return loaded === url
        ? { ...module, source: String(module.source).replace(text, replacement) }
        : module;
    },
  });
}
