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
  'register all hosts before a fence reserves': [
    'monitor/lun-fencing.ts',
    'return this.#contact.self.place === undefined;',
    'return false;',
  ],
  'wait for paths that are not registered yet': [
    'monitor/lun-registration.ts',
    'isInUse && !this.#registered.has(name)',
    'false',
  ],
  'renew forgotten registrations': [
    'monitor/lun-decision.ts',
    "if (!isInDoubt) return 'register';",
    "if (!isInDoubt) return 'wait';",
  ],
  'remove the registrations of a lost host': [
    'reservations/registrations.ts',
    'if (!keys.includes(victim)) return;',
    'return;',
  ],
  'fence on every LUN': [
    'monitor/lun-fencing.ts',
    'for (const scsiId of [...this.#keeper.luns.keys()].sort()) {',
    'for (const scsiId of [...this.#keeper.luns.keys()].sort().slice(0, 1)) {',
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
  'suspend writes while others may fence': [
    'monitor/write-suspension.ts',
    'this.#host.suspendWrites(scsiId)',
    'Promise.resolve()',
  ],
  'reset a fenced host': [
    'monitor/lun-decision.ts',
    "!quorum.mayBeFenced) ? 'reset' : 'wait';",
    "!quorum.mayBeFenced) ? 'register' : 'wait';",
  ],
  'register again only after staying in the majority': [
    'monitor/lun-decision.ts',
    ' || quorum.wasInDoubtSince(facts.seenAt)',
    '',
  ],
  'ask another host before registering again': [
    'monitor/peers.ts',
    'async awaitMessages(): Promise<void> {',
    'async awaitMessages(): Promise<void> { return;',
  ],
  'remove a fenced host that has registered again': [
    'monitor/lun-keeper.ts',
    'await lun.removeFenced(paths, found.others);',
    '',
  ],
  'reset a host that has lost a LUN': ['monitor/luns.ts', 'if (hasLasted(lun.reachedSince))', 'if (false)'],
  'give a host time to connect after an outage of the array': [
    'monitor/luns.ts',
    'if (hasLasted(lun.reachedSince))',
    'if (true)',
  ],
  'keep a host if no other host reaches the LUN': [
    'monitor/luns.ts',
    'await this.#contact.inTouch().peers.ask({ reach: scsiId });',
    '',
  ],
  'reset a host without dlm_controld': [
    'monitor/luns.ts',
    'await this.#endWithoutLocks().catch(() => {});',
    '',
  ],
  'let the first LUN decide between two hosts': ['monitor/lun-decision.ts', ' && hasWonEarlierLuns', ''],
  'note a fence on the LUN': [
    'reservations/duel.ts',
    'await noteFence(paths, victim.place, victim.key);',
    '',
  ],
  'continue if no note names this host': [
    'monitor/lun-decision.ts',
    'hearsPeers && canUseNote(facts)',
    'false',
  ],
  'let one host continue after all have lost each other': [
    'monitor/stalemate.ts',
    'if (undecided >= looksInARow) await this.#ask();',
    '',
  ],
  'call a host dead only after its lease': ['ha/lost-hosts.ts', '>= state.timeout + margin', '>= 0'],
  'renew a lease only by the LUN or a quorum': [
    'ha/lease.ts',
    ' && !this.#cluster.quorum.wasInDoubtSince(before)',
    '',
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
