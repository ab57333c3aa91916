/** Limits the time of work that consists of many commands. */

/** Work has not finished in time. It may still run, so its lab must not be used again. */
export class TimeLimitError extends Error {
  override readonly name = 'TimeLimitError';
}

/**
 * Waits for work, but not beyond a limit or an abort. This does not stop the work.
 *
 * @throws TimeLimitError; the reason of the signal.
 */
export async function withinMinutes<T>(
  what: string,
  minutes: number,
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const { promise: givenUp, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => reject(new TimeLimitError(`${what} did not finish within ${minutes} minutes.`)),
    minutes * 60_000,
  );
  const abort = (): void => reject(signal.reason);
  signal.addEventListener('abort', abort);
  try {
    return await Promise.race([work(), givenUp]);
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', abort);
  }
}
