/** `gfs2-sr probe` with a real target, that of the demo. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type DemoArray, labelSr, startArray } from '../../demo/storage.ts';
import { ProbeHost } from '../probe/probe-host.ts';
import { installedRoot } from '../support/installation.ts';
import { type Ended, runProcess } from '../support/xapi.ts';

let folder: string;
let array: DemoArray;
let portal: string;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'probe-'));
  array = await startArray(folder);
  labelSr(array, '360000000000000000e00000000020021');
  portal = `127.0.0.1:${array.tgtd.port}`;
});
afterAll(async () => {
  await array.tgtd.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Without a name of its own, as on a machine that is no host. */
function probe(words: readonly string[], input = ''): Promise<Ended> {
  return runProcess(join(installedRoot, 'usr/sbin/gfs2-sr'), ['probe', ...words], input, {
    GFS2_SR_INITIATOR_NAME_FILE: join(folder, 'none'),
  });
}

it('shows the targets, and how to go on', async () => {
  const { exitCode, stdout, stderr } = await probe([portal]);
  expect(stdout).toMatch(/^TARGET +PORTALS\niqn\.2026-11\.org\.example:open +127\.0\.0\.1:\d+,1\n/);
  expect(stdout).toMatch(new RegExp(`\ngfs2-sr probe ${portal} TARGET\n$`));
  expect(stderr).toContain('no iSCSI name');
  expect(exitCode).toBe(0);
});

it('ends with the command that makes an SR on the only free LUN, as SR.probe understands it', async () => {
  const { stdout } = await probe([`${portal},1`, array.openTarget.toUpperCase()]);
  expect(stdout).toMatch(/^LUN 1 cannot be used: it has 67108864 bytes/m);
  const [command = ''] = /xe sr-create type=gfs2 .*\n$/.exec(stdout) ?? [];
  const words = [...command.matchAll(/device-config:(\w+)=(\S+)/g)].map(([, key, value]) => [key, value]);
  using host = new ProbeHost();
  const rows = await host.probe(Object.fromEntries(words));
  expect(rows).toMatchObject([{ complete: true, extra_info: { serial: 'DEMO0005' } }]);
});

it('takes a CHAP secret from standard input, and shows it nowhere', async () => {
  const { user, secret } = array.chap;
  const words = ['--chapuser', user, portal, array.chapTarget];
  const shown = await probe([...words, 'LUN 7'], `${secret}\r\n`);
  expect(shown.stdout).toMatch(/ device-config:chappassword-filename=FILE\n$/);
  const found = await probe([...words, '33'], secret);
  expect(found.stdout).toContain(`xe sr-introduce uuid=${array.srUuid}`);
  const forPrograms = await probe([...words, '--json'], secret);
  expect(JSON.parse(forPrograms.stdout)).toHaveLength(2);
  for (const { stdout, stderr } of [shown, found, forPrograms]) expect(stdout + stderr).not.toContain(secret);
});

it.each([
  [1, () => [portal, array.chapTarget], /For CHAP, add --chapuser NAME/],
  [1, () => [portal, array.openTarget, '2'], /shows no LUN 2 to this machine; it shows 1, 5, 300/],
  [1, () => [portal, array.openTarget, 'sdb'], /LUN cannot be used: it is a device name/],
  [1, () => [portal, '127.0.0.2'], /name 1 of iqns begins with the address/],
  [2, () => [portal, '--jsn'], /"--jsn" means nothing here; write: gfs2-sr probe /],
])('ends with exit code %i and the cause', async (exitCode, words, cause) => {
  const ended = await probe(words());
  expect(ended.stderr).toMatch(cause);
  expect([ended.exitCode, ended.stdout]).toEqual([exitCode, '']);
});
