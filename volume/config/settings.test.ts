import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { describeMistake, readSettings } from './settings.ts';

function read(make: (file: string) => unknown) {
  const folder = mkdtempSync(join(tmpdir(), 'settings-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  make(join(folder, 'conf'));
  const { mistakes, ...settings } = readSettings(join(folder, 'conf'));
  return { ...settings, mistakes: mistakes.map((each) => describeMistake(each).replace(`${folder}/`, '')) };
}

const lines = 'required_cluster_stack = none\ncollection_rate = 50\n';

it.each([
  ['repeated lines', Buffer.from(`collection_rate = 9\nrequired_cluster_stack = corosync\n${lines}${lines}`)],
  ['a comment in Latin-1', Buffer.from(`# geändert\n${lines}`, 'latin1')],
  ['the encoding of Windows', Buffer.from(`\ufeff${lines.replaceAll('\n', '\r\n')}`, 'utf16le')],
])('reads a file with %s', (_, bytes) => {
  expect(read((file) => writeFileSync(file, bytes))).toEqual({
    requiredClusterStack: [],
    collectionRate: 50,
    mistakes: [],
  });
});

it.each([
  ['colection_rate = 7', 'its key is unknown. To fix it, write collection_rate = VALUE.'],
  ['collection_rate = 7M', 'the value of collection_rate is invalid. To fix it, write a whole number'],
  ['required_cluster_stack = “none”', '(U+201C) at position 26. To fix it, write corosync or none.'],
  ['collection_rate: 7', 'it is not KEY = VALUE'],
  ['constructor = 7', 'its key is unknown'],
])('skips the line %j, and names it', (line, cause) => {
  const { mistakes, ...settings } = read((file) => writeFileSync(file, `${lines}${line}`));
  expect(settings).toEqual({ requiredClusterStack: [], collectionRate: 50 });
  expect(mistakes).toEqual([expect.stringMatching(/^conf, line 3, is ignored: /)]);
  expect(mistakes[0]).toContain(cause);
});

it.each<[string, (file: string) => unknown, string]>([
  ['a folder', (file) => mkdirSync(file), 'conf is ignored: it is a folder'],
  ['a loop of links', (file) => symlinkSync(file, file), 'conf is ignored: it cannot be read (ELOOP)'],
  ['a device without end', (file) => symlinkSync('/dev/zero', file), 'conf is ignored: it has more than'],
  [
    'binary',
    (file) => writeFileSync(file, Buffer.alloc(9999, '7f454c46ff0a', 'hex')),
    'conf, line 1, is ignored',
  ],
  [
    'huge',
    (file) => {
      writeFileSync(file, lines);
      truncateSync(file, 2 ** 33);
    },
    'conf is ignored: it has more than',
  ],
])('has the defaults if the file is %s', (_, make, cause) => {
  const { collectionRate, mistakes } = read(make);
  expect(collectionRate).toBeUndefined();
  expect(mistakes[0]).toContain(cause);
  expect(mistakes.length).toBeLessThan(10);
});

it('does not wait for a pipe', () => {
  expect(read((file) => execFileSync('mkfifo', [file])).collectionRate).toBeUndefined();
});
