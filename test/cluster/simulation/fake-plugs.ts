/** How xapi plugs the SRs of a host at its boot, and the calls by which the monitor plugs them later. */
import type { Awaited, LatePlugHost } from '../../../cluster/pool/late-plug.ts';
import type { Guest } from './guest.ts';
import type { Pool } from './pool.ts';

/** Milliseconds from the start of corosync to xapi's first try, and between two tries. */
const [xapiStart, pause] = [10_000, 5_000];

export class FakePlugs implements LatePlugHost {
  readonly #pool: Pool;
  readonly #guests: ReadonlyMap<string, Guest>;
  #awaited: Awaited = 'all';
  #hasStarted = false;

  constructor(pool: Pool, guests: ReadonlyMap<string, Guest>) {
    this.#pool = pool;
    this.#guests = guests;
  }

  /** xapi tries twice. With high availability, it first waits for the heartbeat SR. */
  async boot(): Promise<void> {
    const { clock, hasHa } = this.#pool;
    const [heartbeat] = this.#guests.values();
    const attempt = (guest: Guest): Promise<void> => guest.attach().catch(() => clock.sleep(pause));
    await clock.sleep(xapiStart);
    while (hasHa && heartbeat?.isAttached === false) await attempt(heartbeat);
    for (const guest of [...this.#guests.values(), ...this.#guests.values()]) await attempt(guest);
    await this.startVms([...this.#guests.keys()]);
    this.#hasStarted = true;
  }

  async readAwaited(): Promise<Awaited> {
    return this.#awaited;
  }

  saveAwaited(srs: readonly string[]): void {
    this.#awaited = srs;
  }

  async listUnplugged(): Promise<readonly string[] | undefined> {
    if (!this.#hasStarted) return undefined;
    return [...this.#guests].filter(([, { isAttached }]) => !isAttached).map(([id]) => id);
  }

  async plug(sr: string): Promise<void> {
    await this.#guests.get(sr)?.attach();
  }

  async startVms(srs: readonly string[]): Promise<void> {
    for (const sr of srs) this.#guests.get(sr)?.start();
  }
}
