import { chmodSync, chownSync, lchownSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { findIntruder, makeHostFolder } from './own-folder.ts';

let shared: string;
beforeAll(() => {
  shared = mkdtempSync(join(tmpdir(), 'shared-'));
  chmodSync(shared, 0o1777);
});
afterAll(() => rmSync(shared, { recursive: true }));

const user = 1000;

it('a folder of root is its own, also beside those of users', () => {
  const folder = join(shared, 'own/below');
  makeHostFolder(folder);
  expect(findIntruder(folder)).toBeUndefined();
  symlinkSync(join(shared, 'own'), join(shared, 'link'));
  expect(findIntruder(join(shared, 'link/below'))).toBeUndefined();
});

it.each([
  ['belongs to a user', (folder: string) => chownSync(folder, user, user)],
  ['can be written by all', (folder: string) => chmodSync(folder, 0o777)],
])('a folder that %s is not', (_how, give) => {
  const folder = mkdtempSync(join(shared, 'taken-'));
  give(folder);
  expect(findIntruder(folder)).toContain(folder);
  expect(() => makeHostFolder(folder)).toThrow(/is not safe to use/);
});

it('only a caller that shares a folder with its group accepts that group, and none of a parent', () => {
  const folder = mkdtempSync(join(shared, 'of-a-group-'));
  chownSync(folder, 0, user);
  chmodSync(folder, 0o775);
  const sharing = { withGroup: true };
  expect(findIntruder(folder)).toContain(folder);
  expect(findIntruder(folder, sharing)).toBeUndefined();
  expect(findIntruder(mkdtempSync(join(folder, 'below-')), sharing)).toContain(`${folder} can be written`);
  chmodSync(folder, 0o777);
  expect(findIntruder(folder, sharing)).toContain(folder);
});

it("a user's link leads nowhere", () => {
  const link = join(shared, 'link-of-a-user');
  symlinkSync('/etc', link);
  lchownSync(link, user, user);
  expect(findIntruder(link)).toContain(`${link} belongs to the user ${user}`);
});
