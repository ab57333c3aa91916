/** Reads the list of results that xapi's quicktest prints. */

/** The names of the tests with a result. Some names continue on a second line. */
export function testsWith(result: 'OK' | 'FAIL', output: string): readonly string[] {
  const entry = new RegExp(`^[> ] \\[${result}\\] .*? \\d+ +(.+(?:\\n  [^[\\s].*)?)`, 'gm');
  const names = output.matchAll(entry).map(([, name = '']) => name.replaceAll(/\s+/g, ' ').trim());
  return [...new Set(names)];
}
