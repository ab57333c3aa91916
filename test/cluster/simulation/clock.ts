/** Simulated time. It jumps to the next timer as soon as all promises are settled. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';

interface Timer {
  readonly at: number;
  readonly order: number;
  fire: (() => void) | undefined;
}

/** A process of a simulated host. */
export interface Process {
  readonly name: string;
  /** Milliseconds by which its time of day is wrong. */
  readonly clockError: number;
  /** Calls a function now, after a freeze, or never if the process has ended. */
  whenRunning(work: () => void): void;
}

/** The process whose code runs now. Its timers stop with it. */
export const processes = new AsyncLocalStorage<Process>();

export class Clock {
  /** Milliseconds since the start. */
  now = 0;
  /** Milliseconds by which the time of day has stepped. */
  step = 0;
  #timers: Timer[] = [];
  #order = 0;

  /** Calls a function later. Returns a function that cancels the call. */
  after(milliseconds: number, fire: () => void): () => void {
    const timer: Timer = { at: this.now + Math.max(0, milliseconds), order: this.#order++, fire };
    let [from, to] = [0, this.#timers.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      const other = this.#timers[middle] as Timer;
      // The list ends with the next timer.
      if (other.at > timer.at || (other.at === timer.at && other.order > timer.order)) from = middle + 1;
      else to = middle;
    }
    this.#timers.splice(from, 0, timer);
    return () => {
      timer.fire = undefined;
    };
  }

  sleep(milliseconds: number): Promise<void> {
    return new Promise((resolve) => this.after(milliseconds, resolve));
  }

  /** Advances the time. */
  async run(milliseconds: number): Promise<void> {
    const end = this.now + milliseconds;
    for (;;) {
      // From a promise's continuation, Node reaches the next tick after all other continuations.
      await new Promise((resolve) => process.nextTick(resolve));
      const next = this.#timers.at(-1);
      if (next === undefined || next.at > end) break;
      this.#timers.pop();
      this.now = next.at;
      next.fire?.();
    }
    this.now = end;
  }

  /** Cancels all timers, and begins again at 0. */
  clear(): void {
    this.now = 0;
    this.step = 0;
    this.#timers = [];
  }
}

/** Replaces the time of this process. Modules that are loaded afterwards use the clock. */
export function liveBy(clock: Clock): void {
  performance.now = () => clock.now;
  Date.now = () => Date.UTC(2026, 0) + clock.now + clock.step + (processes.getStore()?.clockError ?? 0);
  const set = (fire: () => void, milliseconds = 0): (() => void) => {
    const owner = processes.getStore();
    if (owner === undefined) return clock.after(milliseconds, fire);
    let isCancelled = false;
    const cancel = clock.after(milliseconds, () =>
      owner.whenRunning(() => isCancelled || processes.run(owner, fire)),
    );
    return () => {
      isCancelled = true;
      cancel();
    };
  };
  globalThis.setTimeout = set as unknown as typeof setTimeout;
  globalThis.clearTimeout = ((cancel?: () => void) => cancel?.()) as unknown as typeof clearTimeout;
  const sleep = (milliseconds = 0, value?: unknown, { signal }: { signal?: AbortSignal } = {}) =>
    new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason as Error);
      const abort = (): void => {
        cancel();
        reject(signal?.reason as Error);
      };
      const cancel = set(() => {
        signal?.removeEventListener('abort', abort);
        resolve(value);
      }, milliseconds);
      signal?.addEventListener('abort', abort);
      return undefined;
    });
  timers.setTimeout = sleep as unknown as typeof timers.setTimeout;
  syncBuiltinESMExports();
}
