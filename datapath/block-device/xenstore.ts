/** Milliseconds for xenstore to answer. */
const timeout = 5_000;

/**
 * Reads keys whose values have one line. A missing key has no value.
 *
 * @throws Error if xenstore does not answer.
 */
export async function readXenstore(keys: readonly string[]): Promise<readonly (string | undefined)[]> {
  const { run } = await import('../../src/commands/run.ts');
  const values: (string | undefined)[] = [];
  // xenstore-read stops at the first key that is missing.
  while (values.length < keys.length) {
    const { stdout, stderr, exitCode } = await run('xenstore-read', keys.slice(values.length), {
      timeout,
      expect: [0, 1],
    });
    if (exitCode !== 0 && !stderr.includes("couldn't read path"))
      throw new Error(`xenstore does not answer: ${stderr}`);
    values.push(...(stdout === '' ? [] : stdout.split('\n')), undefined);
  }
  return values.slice(0, keys.length);
}
