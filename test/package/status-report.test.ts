/** What the status report of a xapi host (xen-bugtool) has of us. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { installedRoot } from '../support/installation.ts';
import { runProcess } from '../support/xapi.ts';

const folder = join(import.meta.dirname, '../../packaging/bugtool');

/** Reads the two files as the tool does, and prints the commands by their labels. */
const reader = `
import json, sys
from xml.dom.minidom import parse
capability = parse(sys.argv[1] + '.xml').documentElement
collect = parse(sys.argv[1] + '/stuff.xml').documentElement
assert (capability.tagName, collect.tagName) == ('capability', 'collect')
assert int(capability.getAttribute('max_size')) > 0
print(json.dumps({each.getAttribute('label'): each.firstChild.data for each in collect.getElementsByTagName('command')}))
`;

it('is made by commands that run and print, in the space that they are given', async () => {
  const output = execFileSync('/usr/bin/python3', ['-c', reader, join(folder, 'gfs2-iscsi-sr')], {
    encoding: 'utf8',
  });
  const commands = JSON.parse(output) as Record<string, string>;
  const printed = await Promise.all(
    Object.entries(commands).map(async ([label, command]) => {
      const here = command.replaceAll(/(^|\s)\/usr\//g, `$1${installedRoot}/usr/`);
      return [label, (await runProcess('sh', ['-c', here], '')).stdout] as const;
    }),
  );
  expect(Object.fromEntries(printed)).toEqual({
    'gfs2-sr-diagnostics': expect.stringMatching(/^== versions ==\ngfs2-iscsi-sr \d/),
    'gfs2-sr-pool': expect.stringMatching(/^==== time line ====$/m),
    'gfs2-sr': expect.stringMatching(/^No SR is attached on this host/m),
    'gfs2-sr-preflight': expect.stringMatching(/gfs2-iscsi-sr \d/),
  });
});
