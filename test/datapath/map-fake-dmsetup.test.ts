/** The removal of a disk's map, with a fake dmsetup that prints the lines of the real one. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { useFolder } from './host.ts';

const folder = useFolder();

function removeWith(reason: string): string {
  const lines = `device-mapper: remove ioctl on gfs2-sr-0  failed: ${reason}\\nCommand failed.\\n`;
  writeFileSync(join(folder.path, 'dmsetup'), `#!/bin/sh\nprintf '${lines}' >&2; exit 1\n`, { mode: 0o755 });
  const module = JSON.stringify(join(import.meta.dirname, '../../datapath/map/map.ts'));
  const program = `import(${module}).then((map) => map.removeUnusedMap('gfs2-sr-0'))
    .then(String, (error) => error.name).then(console.log)`;
  const env = { ...process.env, PATH: `${folder.path}:${process.env.PATH}` };
  return execFileSync(process.execPath, ['-e', program], { env, encoding: 'utf8' }).trim();
}

it('tells a map that is in use, so that deactivate waits, from one that fails', () => {
  expect(removeWith('Device or resource busy')).toBe('false');
  expect(removeWith('Permission denied')).toBe('CommandFailed');
});
