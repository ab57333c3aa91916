/** These errors say nothing about a file, only that this host lacks descriptors or memory now. */
const shortages: ReadonlySet<unknown> = new Set(['EMFILE', 'ENFILE', 'ENOMEM']);

/**
 * Reads something that can disappear at any time, such as a process, a device or a record. Returns undefined if that fails.
 *
 * @throws Error if this host lacks descriptors or memory, because the thing may still exist.
 */
export function tryRead<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (shortages.has((error as NodeJS.ErrnoException).code)) throw error;
    return undefined;
  }
}
