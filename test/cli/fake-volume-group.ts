/**
 * Stands in for a volume group where the kernel has no device-mapper: `vgs`, `lvs` and `lvchange` for a PATH, and loop devices as
 * logical volumes, which lie one behind the other in a file. vhd-util, which finds images by these commands, is real.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { attachLoop } from '../support/loop-devices.ts';

const extent = 4 << 20;
/** Bytes of each volume. */
const size = 6 * extent;

export interface VolumeGroup extends Disposable {
  readonly name: string;
  /** The folder with the commands. */
  readonly commands: string;
  /** The path of a volume. */
  path(volume: string): string;
  /** Has the kernel show no volume any more, as after the SR was unplugged. */
  deactivate(): void;
}

/** Makes a group with some volumes, which are active. */
export function makeVolumeGroup(folder: string, volumes: readonly string[]): VolumeGroup {
  const name = `VG_XenStorage-${crypto.randomUUID()}`;
  const device = join(folder, 'pv');
  const commands = join(folder, 'lvm');
  const shown = join('/dev', name);
  writeFileSync(device, '');
  truncateSync(device, volumes.length * size);
  mkdirSync(commands);
  mkdirSync(shown);
  mkdirSync('/dev/mapper', { recursive: true });
  const loops = volumes.map((_, index) =>
    attachLoop(device, '--offset', String(index * size), '--sizelimit', String(size)),
  );
  // As device-mapper names them, which is how images on LVM know their parents.
  const nodes = volumes.map((volume, index) => {
    const node = join('/dev/mapper', `${escapeName(name)}-${escapeName(volume)}`);
    execFileSync('mknod', ['-m', '600', node, 'b', '7', loops[index]?.replace('/dev/loop', '') ?? '']);
    return node;
  });
  const add = (command: string, script: string): void =>
    writeFileSync(join(commands, command), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const links = volumes.map((volume, index) => `ln -s ${nodes[index]} ${join(shown, volume)}`);
  add('vgs', `echo ' ${name} ${extent} ${volumes.length} 1 ${device} 0'`);
  const segments = volumes.map(
    (volume, index) => ` ${volume} ${size} linear 1 0 ${size} ${device}(${(index * size) / extent})`,
  );
  const plain = volumes.map((volume) => ` ${volume} ${size} `);
  add(
    'lvs',
    `case "$*" in *devices*) echo '${segments.join('\n')}' ;; *) echo '${plain.join('\n')}' ;; esac`,
  );
  add('lvchange', `case "$*" in *'-a y'*) ${links.join('; ')} ;; *) rm -f ${shown}/* ;; esac`);
  const deactivate = (): void => {
    for (const each of readdirSync(shown)) rmSync(join(shown, each));
  };
  for (const [index, volume] of volumes.entries()) symlinkSync(nodes[index] ?? '', join(shown, volume));
  return {
    name,
    commands,
    path: (volume) => join(shown, volume),
    deactivate,
    [Symbol.dispose]() {
      rmSync(shown, { recursive: true });
      for (const node of nodes) rmSync(node);
      for (const loop of loops) execFileSync('losetup', ['--detach', loop]);
    },
  };
}

function escapeName(name: string): string {
  return name.replaceAll('-', '--');
}
