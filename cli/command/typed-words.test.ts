import { expect, test } from 'vitest';
import { readTypedWords } from './typed-words.ts';

test('words lose the invisible characters around them', () => {
  const pasted = ['\u00a0sr', 'status\r', '\ufeff--json\u200b', 'web – backup', '-h'];
  expect(readTypedWords(pasted)).toEqual(['sr', 'status', '--json', 'web – backup', '-h']);
});

test.each([
  ['—all', '"—all" has "—" (U+2014) at position 1; write --all'],
  ['–-yes', '"–-yes" has "–" (U+2013) at position 1; write --yes'],
  ['-–json', '"-–json" has "–" (U+2013) at position 2; write --json'],
])('the option %s is refused', (word, message) => {
  expect(() => readTypedWords(['sr', word])).toThrow(message);
});

test('the exact name of something stays as it is', () => {
  const names = ['–backup', 'web\u00a0'];
  expect(readTypedWords(names, (name) => names.includes(name))).toEqual(names);
});
