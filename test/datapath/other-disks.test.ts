/** The calls in the pause of a live migration do not look at other disks or processes, so their number does not matter. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Host, useFolder } from './host.ts';

const folder = useFolder();

it.each(['qcow2', 'raw'])('a disk in %s moves without a search of the host', async (format) => {
  const host = new Host(join(folder.path, 'run'), `${format}+file`);
  const [other, moved] = ['other', 'moved'].map((name) => {
    const image = join(folder.path, `${name}.${format}`);
    execFileSync('qemu-img', ['create', '-q', '-f', format, image, '1M']);
    return { uri: `${format}+file://${image}?disk=${crypto.randomUUID()}`, domain: '1' };
  });
  if (other === undefined || moved === undefined) throw new Error('two disks are needed');
  await host.call('Datapath.activate', other);
  const [otherKey = ''] = readdirSync(join(host.run, 'datapath'));
  await host.call('Datapath.activate', moved);
  try {
    for (const call of ['deactivate', 'detach', 'attach', 'activate'] as const) {
      const trace = join(folder.path, call);
      // The tracer outlives the call, because it also follows the disk's process.
      const wrapper = ['sh', '-c', 'exec strace -D -f -e trace=%file -o "$0" "$@" 2>/dev/null', trace];
      await host.call(`Datapath.${call}`, moved, { wrapper });
      const files = readFileSync(trace, 'utf8').split('\n');
      expect(files.some((line) => line.includes(`moved.${format}`) || line.includes('state.json'))).toBe(
        true,
      );
      expect(files.filter((line) => line.includes(otherKey) || /"\/(proc|sys\/block)"/.test(line))).toEqual(
        [],
      );
    }
  } finally {
    for (const disk of [other, moved]) await host.call('Datapath.detach', disk);
  }
});
