import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { CallName, Parameters, Result } from '../../src/smapi/interface.ts';
import type { Job, Outcome } from './plugin-worker.ts';

/** A process that makes calls of a plugin, one after another; see plugin-worker.ts. */
export class Worker {
  readonly #child: ChildProcess;
  readonly #ended = new AbortController();

  /** @param plugin `volume`, or a datapath's scheme. */
  constructor(environment: Readonly<Record<string, string>>, plugin = 'volume') {
    this.#child = fork(join(import.meta.dirname, 'plugin-worker.ts'), [plugin], {
      env: { ...process.env, ...environment },
      execArgv: [],
      // Sizes are of more digits than a double has.
      serialization: 'advanced',
    });
    this.#child.on('exit', (code, signal) => this.#ended.abort(`The worker ended with ${signal ?? code}.`));
  }

  async call<N extends CallName>(name: N, parameters: Omit<Parameters<N>, 'dbg'>): Promise<Result<N>> {
    const answer = once(this.#child, 'message', { signal: this.#ended.signal }) as Promise<[Outcome]>;
    this.#child.send({ name, parameters } satisfies Job);
    const [outcome] = await answer;
    if ('error' in outcome) throw new Error(`${name}: ${outcome.error}`);
    return outcome.result as Result<N>;
  }

  async end(): Promise<void> {
    if (this.#ended.signal.aborted) return;
    const ended = once(this.#child, 'exit');
    this.#child.kill();
    await ended;
  }
}
