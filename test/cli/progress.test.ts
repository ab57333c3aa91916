import { expect, it } from 'vitest';
import { fill } from '../support/disk.ts';
import { programFile } from '../support/installation.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { runProcess } from '../support/xapi.ts';

it('a merge shows its progress on a terminal, and leaves only its result there', async () => {
  using host = new VolumeHost();
  const sr = await host.makeSr({ 'image-format': 'qcow2' });
  const volume = await host.makeVolume(64n << 20n);
  const named = { sr, key: volume.key };
  fill(volume, 1, 0, 8 << 20);
  const snapshot = await host.call('Volume.snapshot', named);
  // qemu-img counts its first 16 MiB at once.
  fill(await host.call('Volume.stat', named), 2, 0, 64 << 20);
  await host.call('Volume.destroy', { sr, key: snapshot.key });
  const command = `${programFile('gfs2-sr')} gc run ${sr} --rate 8`;
  const { stdout } = await runProcess('script', ['-qec', command, '/dev/null'], '', {
    ...host.environment,
    TERM: 'xterm',
  });
  const shown = stdout.split('\r\u001b[K');
  expect(shown.pop()).toBe(`${sr}: 1 images merged\r\n`);
  expect(shown).toContainEqual(expect.stringMatching(/^[1-9]\d%, [\d.]+ [KM]iB\/s, .* left/));
});
