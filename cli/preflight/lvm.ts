/** Checks that the host's LVM does not read guests' disks (packaging/package/hide-disks). */
import { existsSync } from 'node:fs';
import { hasCommand } from '../../src/commands/find-command.ts';
import type { Check, Finding } from './findings.ts';

const about = 'LVM';
const pattern = 'r|^/dev/gfs2-sr|';
/** sm uses the second one on the pool's coordinator. */
const folders = ['/etc/lvm', '/etc/lvm/master'];

export const lvmChecks: readonly Check[] = [{ about, needed: false, run: lvm }];

async function lvm(): Promise<readonly Finding[]> {
  if (!hasCommand('lvm')) return [];
  const { run } = await import('../../src/commands/run.ts');
  for (const folder of folders.filter((each) => existsSync(each))) {
    if (existsSync(`${folder}/devices/system.devices`)) continue;
    const { stdout } = await run('lvm', ['dumpconfig'], {
      environment: { LVM_SYSTEM_DIR: folder },
      timeout: 10_000,
    });
    const filters = [...stdout.matchAll(/^\s*(?:global_)?filter=(.*)/gm)].map(([, list = '']) =>
      Array.from(list.matchAll(/"([^"]*)"/g), ([, each = '']) => each),
    );
    if (filters.some(hidesDisks)) continue;
    return [
      {
        about,
        state: 'warning',
        found: "it reads guests' disks, so its commands can hang, and show their volume groups",
        mend: `set global_filter = [ "${pattern}" ] in ${folder}/lvm.conf, without a pattern that accepts all devices`,
      },
    ];
  }
  return [{ about, state: 'fine', found: "it does not read guests' disks" }];
}

/** LVM reads a device if the filter accepts any of its names, even if it rejects another one. */
function hidesDisks(filter: readonly string[]): boolean {
  const verdicts = (names: readonly string[]): readonly (string | undefined)[] =>
    names.map((name) => filter.find((each) => new RegExp(each.slice(2, -1)).test(name))?.[0]);
  return ['loop0', 'nbd0'].every((device) => {
    const found = verdicts([`/dev/${device}`, '/dev/block/7:0', `/dev/gfs2-sr-hidden/disk/${device}`]);
    return found.includes('r') && !found.includes('a');
  });
}
