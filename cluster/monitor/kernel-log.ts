/** Events of dlm, gfs2 and thin arrays in the kernel's log. */
import { closeSync, constants, openSync, readSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { nativeFile } from '../../src/addon.ts';
import { run } from '../../src/commands/run.ts';
import { log } from '../../src/posix/log.ts';
import type { SpaceEvent } from '../array-space/monitor.ts';

/** Milliseconds until a reader of the log is replaced that has stopped. */
const pause = 5_000;

export type KernelEvent = 'recovery' | 'crash' | SpaceEvent;

/** Finds events in the lines of the kernel's log. */
export class KernelLog {
  #isCrash = false;
  #newest: number;

  /** @param newest the number of the last line that is too old to tell of an array's space. */
  constructor(newest = -1) {
    this.#newest = newest;
  }

  /** The number of the last line that told of an array's space. Another reader of the log must not repeat it. */
  get newest(): number {
    return this.#newest;
  }

  /** @param line as dmesg prints it, or as /dev/kmsg has it. */
  read(line: string): KernelEvent | undefined {
    const warned = /\bsd (\S+): Warning! .*thin provisioning soft threshold/.exec(line)?.[1];
    if (warned !== undefined) return this.#isNew(line) ? { lowOnSpace: warned } : undefined;
    const refusedBy = /critical space allocation error, dev (sd\w+),/.exec(line)?.[1];
    if (refusedBy !== undefined) return this.#isNew(line) ? { refusedBy } : undefined;
    // A host is lost, or dlm recovers the locks of a lockspace that a host has left.
    if (/\bdlm: (closing connection to node|\S+: dlm_recover \d)/.test(line)) return 'recovery';
    // XCP-ng's gfs2 does not crash on a lock without a mode. It fails each request for that lock until the lock is repaired.
    if (/\bgfs2: fsid=\S+: lm_lock ret -22\b/.test(line)) return 'recovery';
    // Only a crash has a counter such as [#1]. A warning has the same lines otherwise. The module follows in the line with RIP.
    if (/: [0-9a-f]+ \[#\d+\]/.test(line)) this.#isCrash = true;
    if (!this.#isCrash || !/\b(RIP|pc) ?: /.test(line)) return undefined;
    this.#isCrash = false;
    return /\[(gfs2|dlm)\]/.test(line) ? 'crash' : undefined;
  }

  #isNew(line: string): boolean {
    const number = Number(/^\d+,(\d+),/.exec(line)?.[1] ?? Number.POSITIVE_INFINITY);
    if (number <= this.#newest) return false;
    if (Number.isFinite(number)) this.#newest = number;
    return true;
  }
}

/** Follows the kernel's log, beginning with its oldest line. */
export async function followKernelLog(
  handle: (event: KernelEvent) => void,
  signal: AbortSignal,
): Promise<void> {
  let said = '';
  let newest = newestLine();
  while (!signal.aborted) {
    const events = new KernelLog(newest);
    let rest = '';
    const onOutput = (text: string): void => {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      for (const event of lines.map((line) => events.read(line))) if (event !== undefined) handle(event);
      newest = events.newest;
    };
    await run(nativeFile('follow-kernel-log'), [String(newest)], {
      onOutput,
      keepOutput: false,
      diesWithUs: true,
      signal,
      timeout: 86_400_000,
    }).catch(({ message }: Error) => {
      if (!signal.aborted && message !== said) log('info', `The kernel's log is read again: ${message}`);
      said = message;
    });
    await sleep(pause, undefined, { signal }).catch(() => {});
  }
}

/** The number of the newest line that the kernel's log has now. */
function newestLine(): number {
  let newest = -1;
  const line = Buffer.alloc(8192);
  let log: number;
  try {
    log = openSync('/dev/kmsg', constants.O_RDONLY | constants.O_NONBLOCK);
  } catch {
    return newest;
  }
  for (;;) {
    try {
      const length = readSync(log, line);
      newest = Number(line.toString('latin1', 0, length).split(',')[1]);
    } catch (error) {
      // The kernel has overwritten lines before they were read.
      if ((error as NodeJS.ErrnoException).code === 'EPIPE') continue;
      closeSync(log);
      return newest;
    }
  }
}
