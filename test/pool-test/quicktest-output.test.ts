import { expect, it } from 'vitest';
import { testsWith } from './quicktest-output.ts';

it('tells tests apart whose names differ only on their second line', () => {
  const output = [
    '  [OK]          Suite          0   copy.   ',
    '  [OK]          Suite          1   export to a',
    '  file: empty disk.',
    '  [OK]          Suite          2   export to a',
    '  file: random disk.',
    '> [FAIL]        Suite          3   export to a',
    '  file: full disk.',
    '  [FAIL]        Suite          4   delta.',
    '',
    '2 failures! in 3s. 5 tests run.',
  ].join('\n');
  expect(testsWith('OK', output)).toEqual([
    'copy.',
    'export to a file: empty disk.',
    'export to a file: random disk.',
  ]);
  expect(testsWith('FAIL', output)).toEqual(['export to a file: full disk.', 'delta.']);
});
