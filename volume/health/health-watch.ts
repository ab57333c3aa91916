/**
 * Watches an SR's storage while a call may hang in it. The storage may fail after the call has begun, for
 * example when the kernel waits for the fencing of a lost host. Then the call answers at once with the SR's
 * health, and not only at its deadline.
 */
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { canAnswerForHung } from '../../src/call/deadline.ts';
import type { AttachedSr } from '../attached/attached.ts';

/** The SR that a call describes. */
export interface Watched {
  readonly sr: AttachedSr;
  readonly clustered: boolean;
}

/** The input of the watching thread. */
export interface WatcherInput {
  readonly watched: Watched;
  /** `process.uptime()` before the thread's start. */
  readonly created: number;
}

/** Answers SR.stat in place of a call that hangs, if the storage becomes unusable before the watch ends. */
export function watchHealth(watched: Watched): Disposable {
  if (!canAnswerForHung()) return { [Symbol.dispose]() {} };
  // The watch needs its own thread, because the thread of the call may hang.
  const source = import.meta.filename.endsWith('.ts') ? 'ts' : 'cjs';
  const worker = new Worker(join(import.meta.dirname, `health-watcher.${source}`), {
    workerData: { watched, created: process.uptime() } satisfies WatcherInput,
    // Pass the current variables, because a process in standby has changed them since it started, and Node
    // would give the thread the original ones.
    env: { ...process.env },
  });
  worker.unref();
  // Without a watch, the call still has its deadline.
  worker.on('error', () => {});
  return {
    [Symbol.dispose]() {
      void worker.terminate();
    },
  };
}
