/** Traces that a call can leave in a process, in addition to variables of its modules. */
import { setTimeout as sleep } from 'node:timers/promises';
import { linkTarget, listFolder } from '../proc.ts';

/** Checks for timers and the like that are still ending. By the clock, an overloaded host would replace sound processes. */
const checks = 50;
/** Further checks while a thread ends. It must finish its start first, and never ends if it hangs in a storage. */
const threadChecks = 2_000;

/** The state of a process before its first call. */
export class Traces {
  readonly #environment = process.env;
  readonly #words = process.argv;
  readonly #mask = process.umask();
  readonly #files = openFiles();
  readonly #globals = new Set(Reflect.ownKeys(globalThis));
  readonly #listeners = new Map(process.eventNames().map((event) => [event, process.rawListeners(event)]));

  /** Removes the traces of a call. Returns whether the process is in its original state again. */
  async remove(): Promise<boolean> {
    process.env = this.#environment;
    process.argv = this.#words;
    process.exitCode = undefined;
    process.umask(this.#mask);
    process.chdir('/');
    for (const event of process.eventNames()) {
      for (const listener of process.rawListeners(event)) {
        if (!this.#listeners.get(event)?.includes(listener)) process.off(event, listener as () => void);
      }
    }
    for (const name of Reflect.ownKeys(globalThis)) {
      if (!this.#globals.has(name)) Reflect.deleteProperty(globalThis, name);
    }
    // Node lists a thread that was told to end by its port.
    const hasThread = (): boolean => process.getActiveResourcesInfo().includes('MessagePort');
    for (let check = 0; check < threadChecks && hasThread(); check++) await sleep(2);
    for (let check = 0; check < checks; check++, await sleep(2)) {
      if (process.getActiveResourcesInfo().length === 0 && openFiles() === this.#files) return true;
    }
    return false;
  }
}

function openFiles(): string {
  const open = listFolder('/proc/self/fd').map((fd) => [fd, linkTarget(`/proc/self/fd/${fd}`)] as const);
  // Node opens /dev/null when it first needs a socket or a pipe. The folder that was just listed has no
  // target, because it is closed again.
  return open.filter(([, file]) => file !== '/dev/null' && file !== undefined).join('\n');
}
