/** Simulated paths to fake LUNs. */
import type { LunPath, ScsiAnswer } from '../../../cluster/reservations/index.ts';
import type { Random } from '../../support/random.ts';
import { check, type FakeLun, FakePath } from '../fake-lun.ts';
import type { Clock } from './clock.ts';

/** The timeout of a command, in milliseconds. */
const timeout = 8_000;
/** Milliseconds until multipathd uses a recovered path. */
const multipathPause = 5_000;

/** Temporary faults of a LUN. */
export interface Weather {
  /** It does not answer. */
  isSilent: boolean;
  /** It aborts one of three commands. */
  isRough: boolean;
}

export class SimulatedPath implements LunPath {
  readonly name: string;
  readonly registration: string;
  readonly #path: FakePath;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #weather: Weather;
  #state: 'well' | 'silent' | 'none' = 'well';
  #hangs = false;
  #isWellSince = Number.NEGATIVE_INFINITY;

  constructor(
    parts: {
      readonly clock: Clock;
      readonly random: Random;
      readonly weather: Weather;
      readonly lun: FakeLun;
    },
    name: string,
    registration: string,
  ) {
    this.name = name;
    this.registration = registration;
    this.#path = new FakePath(name, parts.lun, registration);
    this.#clock = parts.clock;
    this.#random = parts.random;
    this.#weather = parts.weather;
  }

  get isInUse(): boolean {
    return this.state !== 'none';
  }

  /** `silent`: the path does not answer. `none`: the port does not have the LUN. */
  get state(): 'well' | 'silent' | 'none' {
    return this.#state;
  }

  set state(state: 'well' | 'silent' | 'none') {
    this.#state = state;
    this.#isWellSince = this.#clock.now;
  }

  /** multipathd cannot find a path that returns while its array restarts. Its pause begins after the restart. */
  noteRestart(began: number): void {
    if (this.#isWellSince + multipathPause >= began) this.#isWellSince = this.#clock.now;
  }

  /** Whether multipathd sends writes of guests to this path. */
  get isUsed(): boolean {
    const isFound = this.#clock.now - this.#isWellSince > multipathPause;
    return this.#state === 'well' && isFound && !this.#weather.isSilent;
  }

  async command(block: Uint8Array, transfer: { readonly dataOut?: Uint8Array } = {}): Promise<ScsiAnswer> {
    const end = this.#clock.now + timeout;
    await this.#clock.sleep(1 + this.#random.below(4));
    const isSilent = (): boolean => this.state === 'silent' || this.#weather.isSilent;
    // The first command hangs. Further commands fail at once.
    if (!isSilent()) this.#hangs = false;
    if (this.#hangs) throw new Error(`${this.name} has not answered for long`);
    while (isSilent()) {
      if (this.#clock.now >= end) {
        this.#hangs = true;
        throw new Error(`${this.name} does not answer within 8 s`);
      }
      await this.#clock.sleep(500);
    }
    if (this.state === 'none') return check(5, 0x25);
    if (this.#weather.isRough && this.#random.below(3) === 0) return check(0x0b, 0x47);
    return await this.#path.command(block, transfer);
  }
}
