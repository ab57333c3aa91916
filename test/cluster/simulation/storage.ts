/** Simulated LUNs with the habits of real arrays, and the paths to them. */
import type { LunPath, ScsiAnswer } from '../../../cluster/reservations/index.ts';
import type { Random } from '../../support/random.ts';
import { check, FakeLun, FakePath } from '../fake-lun.ts';
import type { Clock } from './clock.ts';
import type { Node } from './corosync.ts';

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
  /** The longest time for which it queues a command, in milliseconds. */
  slowness: number;
}

export interface SimulatedLun {
  readonly id: string;
  readonly lun: FakeLun;
  readonly weather: Weather;
  /** The hosts that have mounted the SR and not unmounted it, by {@link SimulatedHost.life}. */
  readonly journals: Map<string, Node>;
  /** Those whose journals are replayed. */
  readonly replayed: Set<string>;
  /** Whether the array has one registration for both paths of a host. */
  readonly joinsPaths: boolean;
}

/** @param isPolite whether the LUN has none of the habits. */
export function makeLun(id: string, random: Random, isPolite: boolean): SimulatedLun {
  const hasHabit = (): boolean => random.below(4) === 0 && !isPolite;
  const lun = new FakeLun(id);
  lun.blockSize = hasHabit() ? 4096 : 512;
  lun.hasAptpl = !hasHabit();
  lun.overwritesInPlace = !hasHabit();
  const weather = { isSilent: false, isRough: false, slowness: 0 };
  return { id, lun, weather, journals: new Map(), replayed: new Set(), joinsPaths: hasHabit() };
}

export class SimulatedPath implements LunPath {
  readonly name: string;
  readonly registration: string;
  /** False while the monitor keeps it out of the multipath map. */
  isAdmitted = true;
  readonly #path: FakePath;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #lun: SimulatedLun;
  #state: 'well' | 'silent' | 'none' = 'well';
  #hangs = false;
  /** Until when the LUN works on a command that has timed out. */
  #isBusyUntil = 0;
  #isWellSince = Number.NEGATIVE_INFINITY;

  constructor(
    { clock, random }: { readonly clock: Clock; readonly random: Random },
    lun: SimulatedLun,
    name: string,
    registration: string,
  ) {
    this.name = name;
    this.registration = registration;
    this.#path = new FakePath(name, lun.lun, registration);
    this.#clock = clock;
    this.#random = random;
    this.#lun = lun;
  }

  get scsiId(): string {
    return this.#path.scsiId;
  }

  /** The LUN to which the array has given this path's LUN number. */
  get target(): FakeLun {
    return this.#path.lun;
  }

  set target(lun: FakeLun) {
    this.#path.lun = lun;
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
    return this.#state === 'well' && isFound && !this.#lun.weather.isSilent;
  }

  get #isSilent(): boolean {
    return this.state === 'silent' || this.#lun.weather.isSilent;
  }

  async command(block: Uint8Array, transfer: { readonly dataOut?: Uint8Array } = {}): Promise<ScsiAnswer> {
    const { weather } = this.#lun;
    const end = this.#clock.now + timeout;
    // Some commands take no time, because timers are most of the simulation's work.
    if (block[0] === 0x5f || this.#random.below(3) === 0) await this.#clock.sleep(1 + this.#random.below(8));
    // The first command hangs. Further commands fail at once.
    if (!this.#isSilent) this.#hangs = false;
    if (this.#hangs || this.#clock.now < this.#isBusyUntil)
      throw new Error(`${this.name} has not answered for long`);
    while (this.#isSilent) {
      if (this.#clock.now >= end) {
        this.#hangs = true;
        throw this.#timeoutError();
      }
      await this.#clock.sleep(500);
    }
    if (this.state === 'none') return check(5, 0x25);
    if (weather.isRough && this.#random.below(3) === 0) return check(0x0b, 0x47);
    if (weather.slowness === 0) return await this.#path.command(block, transfer);
    return await this.#queue(() => this.#path.command(block, transfer), end);
  }

  /** A slow LUN carries out a command also after the host has given up on it. */
  #queue(carryOut: () => Promise<ScsiAnswer>, end: number): Promise<ScsiAnswer> {
    const delay = this.#random.below(this.#lun.weather.slowness);
    const isQueued = this.#lun.lun.queue(this.registration);
    return new Promise((resolve, reject) => {
      if (this.#clock.now + delay > end) {
        this.#isBusyUntil = this.#clock.now + delay;
        this.#clock.after(end - this.#clock.now, () => reject(this.#timeoutError()));
      }
      this.#clock.after(delay, () => {
        if (isQueued() && !this.#lun.weather.isSilent) void carryOut().then(resolve);
        else resolve(check(0x0b, 0));
      });
    });
  }

  #timeoutError(): Error {
    return new Error(`${this.name} does not answer within ${timeout / 1000} s`);
  }
}
