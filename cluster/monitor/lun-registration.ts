/** This host's registration on one LUN. */
import { PluginError } from '../../src/smapi/errors.ts';
import type { GuardedLun } from '../guard/requests.ts';
import {
  findRegistered,
  type Key,
  type LunPath,
  preempt,
  type Registrations,
  readRegistrations,
  register,
  registerAll,
  unregister,
} from '../reservations/index.ts';
import { hostOf } from '../reservations/keys.ts';
import type { Contact } from './contact.ts';
import { LunReader } from './lun-reader.ts';

export class LunRegistration {
  readonly key: Key;
  readonly reader = new LunReader();
  /** When this host last saw its key on the LUN; monotonic. */
  seenAt = Number.NEGATIVE_INFINITY;
  /** Whether the key was missing, and no new registration has been finished since. */
  wasMissing = false;
  /** The last reading that had this host's key: when it began, and the other keys. */
  reading: { readonly at: number; readonly others: readonly Key[] } | undefined;
  /** Since when the LUN does not answer; monotonic. */
  silentSince: number | undefined;
  /** Since when other hosts reach the LUN while it does not answer this one; monotonic. */
  reachedSince: number | undefined;
  /** Whether the LUN had a reservation when this host last read it. Only then do writes of unregistered paths fail. */
  isReserved = false;
  state: Omit<GuardedLun, 'scsiId'> = { state: 'silent' };
  readonly #contact: Contact;
  /** The names of the registered paths. */
  #registered: ReadonlySet<string> = new Set();
  /** How many registrations the LUN then had for this host. Some arrays keep one registration for two paths. */
  #count = Number.POSITIVE_INFINITY;

  constructor(key: Key, contact: Contact) {
    this.key = key;
    this.#contact = contact;
  }

  get registered(): ReadonlySet<string> {
    return this.#registered;
  }

  /** Registers all paths of a LUN that this host begins to use. */
  async begin(paths: readonly LunPath[]): Promise<void> {
    await this.#confirm(paths, await registerAll(paths, this.key));
    this.seenAt = performance.now();
  }

  /** Notes that exactly these paths are registered. */
  restore(names: readonly string[]): void {
    this.#registered = new Set(names);
  }

  /** Notes the paths that have accepted a registration. The target may have forgotten the first one while it worked on the last. */
  async #confirm(paths: readonly LunPath[], names: readonly string[]): Promise<void> {
    const { own } = await readRegistrations(paths, this.key);
    const accepted = paths.filter(({ name }) => names.includes(name));
    this.restore(own < accepted.length ? await findRegistered(accepted, this.key) : names);
    this.#count = Math.max(own, 1);
  }

  /** A path that may have writes in flight but is not registered. These writes would fail if the LUN was reserved now. */
  findLatePath(paths: readonly LunPath[]): string | undefined {
    const late = paths.find(({ name, isInUse }) => isInUse && !this.#registered.has(name));
    return late && `its path ${late.name} is not registered yet`;
  }

  /**
   * Registers new paths, and paths whose registrations the target has forgotten.
   *
   * @throws PluginError `ClusterNotQuorate` if other hosts may have fenced this host at the same time.
   */
  async complete(paths: readonly LunPath[], found: Registrations): Promise<void> {
    if (found.own > 0 && this.#registered.size === 0) {
      // The monitor has restarted, or its last registration has failed half-way.
      this.restore(await findRegistered(paths, this.key));
      this.#count = found.own;
    }
    const isWhole =
      found.own >= Math.min(paths.length, this.#count) &&
      paths.every(({ name }) => this.#registered.has(name));
    // A new registration tells another cluster that this host is alive, before that cluster takes the SR over.
    const isAsked = this.#contact.strangers(found.others).length > 0;
    if ((isWhole && !isAsked) || this.#contact.quorum.mayBeFenced) return;
    const before = performance.now();
    const { peers } = this.#contact.inTouch();
    await peers.awaitMessages();
    // Only new paths are registered, so that the host stays registered if these registrations must be removed again.
    const late = found.own > 0 ? paths.filter(({ name }) => !this.#registered.has(name)) : [];
    if (late.length === 0) this.restore([]);
    const registered =
      late.length > 0 ? await register(late, this.key).catch(() => []) : await register(paths, this.key);
    await peers.awaitMessages().catch(() => {});
    if (this.#contact.quorum.wasInDoubtSince(before)) {
      // Otherwise a host that was fenced at the same time would be registered again.
      await unregister(late.length > 0 ? late : paths, this.key);
      throw new PluginError('ClusterNotQuorate', 'This host was cut off from the others while it registered');
    }
    await this.#confirm(paths, [...this.#registered, ...registered]);
  }

  /**
   * Removes registrations of fenced hosts. A host that was frozen can register again before it is reset. A host without quorum removes
   * nothing, because it does not know whether a fenced host has restarted.
   */
  async removeFenced(paths: readonly LunPath[], others: readonly Key[]): Promise<void> {
    const { quorum } = this.#contact;
    const isFenced = (key: Key): boolean => {
      const host = hostOf(this.#contact.facts?.name ?? '', key);
      return host !== undefined && !quorum.mayBeFenced && quorum.hasFenced(host);
    };
    if (!others.some(isFenced)) return;
    await this.#contact.inTouch().peers.awaitMessages();
    for (const key of others) if (isFenced(key)) await preempt(paths, this.key, key);
  }
}
