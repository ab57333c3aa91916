import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { tryReadStorage } from './try-read.ts';

it('a file of an SR that is missing reads as nothing', () => {
  expect(tryReadStorage(() => readFileSync(`${import.meta.filename}.missing`))).toBeUndefined();
});

it('an I/O error does not', () => {
  // No memory is mapped at the address 0, so the kernel answers EIO.
  expect(() => tryReadStorage(() => readFileSync('/proc/self/mem'))).toThrow(/^EIO/);
});
