/** A host with a mistake in its settings file. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { gfs2Sr } from '../support/command-line.ts';
import { VolumeHost } from '../support/volume-host.ts';

it('collects garbage, and its commands name the file and the line', async () => {
  using host = new VolumeHost();
  await host.makeSr();
  const file = join(host.folder, 'settings');
  writeFileSync(file, '# slowly\ncolection_rate = 50\n');
  const run = (...words: string[]) => gfs2Sr(words, { ...host.environment, GFS2_SR_SETTINGS_FILE: file });
  const place = `${file}, line 2, is ignored`;

  expect(await run('gc', 'run', '--all')).toMatchObject({
    exitCode: 0,
    stdout: expect.stringContaining('0 images merged'),
    stderr: expect.stringContaining(place),
  });
  expect(JSON.parse((await run('--json')).stdout).problems).toContainEqual({
    kind: 'settings',
    sentence: expect.stringContaining(place),
  });
  expect(JSON.parse((await run('preflight', '--json')).stdout).findings).toContainEqual({
    about: 'settings',
    state: 'warning',
    found: expect.stringContaining(place),
    mend: 'write collection_rate = VALUE',
  });
});

it('an SR with any name can be named in a command', async () => {
  using host = new VolumeHost();
  await host.makeSr();
  for (const name of ['-old', '–old', 'old\u00a0']) {
    await host.call('SR.set_name', { sr: host.uuid, new_name: name });
    expect(await gfs2Sr(['gc', 'run', name], host.environment), name).toMatchObject({ exitCode: 0 });
  }
});
