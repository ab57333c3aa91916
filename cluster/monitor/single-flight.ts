/** Runs at most one piece of work for each key, and skips the others. */
export class SingleFlight {
  readonly #running = new Set<string>();

  /** The work must report its own failures. */
  start(key: string, work: () => Promise<unknown>): void {
    if (this.#running.has(key)) return;
    this.#running.add(key);
    void work()
      .catch(() => {})
      .finally(() => this.#running.delete(key));
  }
}
