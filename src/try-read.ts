/** These errors say nothing about a file, only that this host lacks descriptors or memory now. */
const shortages: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM'];
const storageFailures: readonly unknown[] = [...shortages, 'EIO', 'ESTALE'];

/**
 * Reads something that can disappear at any time, such as a process, a device or a record. Returns undefined if that fails.
 *
 * @throws Error if this host lacks descriptors or memory, because the thing may still exist.
 */
export function tryRead<T>(read: () => T, thrown = shortages): T | undefined {
  try {
    return read();
  } catch (error) {
    if (thrown.includes((error as NodeJS.ErrnoException).code)) throw error;
    return undefined;
  }
}

/** The same for a file of an SR. It also throws if the storage fails. */
export function tryReadStorage<T>(read: () => T): T | undefined {
  return tryRead(read, storageFailures);
}
