import { expect, test } from 'vitest';
import { readOptions } from './options.ts';

const read = (line: string) => readOptions(line.split(' '), ['name', 'rate'], ['json', 'yes']);

test.each(['SR --name host1 --json', '--json --name=host1 SR', '--name other --name host1 SR --json --json'])(
  'options stand anywhere: %s',
  (line) => {
    const { values, flags, words } = read(line);
    expect({ values, flags: [...flags], words }).toEqual({
      values: { name: 'host1' },
      flags: ['json'],
      words: ['SR'],
    });
  },
);

test.each([
  ['--nme host1', "Unknown option '--nme'"],
  ['SR --name', "Option '--name <value>' argument missing"],
  ['--rate -1', /^Option '--rate' argument is ambiguous$/],
  ['--json=yes', "Option '--json' does not take an argument"],
])('refuses %s', (line, message) => {
  expect(() => read(line)).toThrow(message);
});
