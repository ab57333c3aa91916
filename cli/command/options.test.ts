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
  ['--nme=secret', /^"--nme" means nothing here$/],
  ['-json', '"-json" means nothing here'],
  ['SR --name', '--name needs a value'],
  ['--rate -1', '--rate needs a value'],
  ['--json=yes', '--json takes no value'],
])('refuses %s', (line, message) => {
  expect(() => read(line)).toThrow(message);
});
