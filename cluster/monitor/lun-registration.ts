/** This host's registration on one LUN. */
import { CancellablePath } from '../reservations/cancellable-path.ts';
import {
  findRegistered,
  type Key,
  type LunPath,
  type Registrations,
  readRegistrations,
  register,
  registerAll,
} from '../reservations/index.ts';

/** The operation code of the commands that change registrations. */
const persistentReserveOut = 0x5f;

export class LunRegistration {
  readonly #key: Key;
  /** The names of the registered paths. */
  #registered: ReadonlySet<string> = new Set();
  /** How many registrations the LUN then had for this host. Some arrays keep one registration for two paths. */
  #count = Number.POSITIVE_INFINITY;

  constructor(key: Key) {
    this.#key = key;
  }

  get registered(): ReadonlySet<string> {
    return this.#registered;
  }

  /** Registers all paths of a LUN that this host begins to use. */
  async begin(paths: readonly LunPath[]): Promise<void> {
    await this.#confirm(paths, await registerAll(paths, this.#key));
  }

  /** Notes the paths that have accepted a registration. The target may have forgotten the first one while it worked on the last. */
  async #confirm(paths: readonly LunPath[], names: readonly string[]): Promise<void> {
    const accepted = paths.filter(({ name }) => names.includes(name));
    const { own } = await readRegistrations(accepted, this.#key);
    this.#registered = new Set(own < accepted.length ? await findRegistered(accepted, this.#key) : names);
    this.#count = Math.max(own, 1);
  }

  /** A path that may have writes in flight but is not registered. These writes would fail if the LUN was reserved now. */
  findLatePath(paths: readonly LunPath[]): string | undefined {
    const late = paths.find(({ name, isInUse }) => isInUse && !this.#registered.has(name));
    return late && `its path ${late.name} is not registered yet`;
  }

  /** Whether all paths are registered. */
  async isWhole(paths: readonly LunPath[], found: Registrations): Promise<boolean> {
    if (found.own > 0 && this.#registered.size === 0) {
      // The monitor has restarted, or its last registration has failed half-way.
      this.#registered = new Set(await findRegistered(paths, this.#key));
      this.#count = found.own;
    }
    return (
      found.own >= Math.min(paths.length, this.#count) &&
      paths.every(({ name }) => this.#registered.has(name))
    );
  }

  /**
   * Registers new paths, and paths whose registrations the target has forgotten.
   *
   * @param beforeChange runs before each registration, and throws to cancel it.
   */
  async complete(paths: readonly LunPath[], found: Registrations, beforeChange: () => void): Promise<void> {
    if (found.own === 0 || found.own < Math.min(this.#registered.size, this.#count))
      this.#registered = new Set();
    const late = paths.filter(({ name }) => !this.#registered.has(name));
    const guarded = (late.length > 0 ? late : paths).map(
      (path) =>
        new CancellablePath(path, ([operation]) => operation === persistentReserveOut && beforeChange()),
    );
    await this.#confirm(paths, [...this.#registered, ...(await register(guarded, this.#key))]);
  }
}
