/**
 * Gives a host the habits of XCP-ng's dom0. Each folder in `habits` has one habit: the files by their paths on the host, and
 * a script `set-up` if the files are not enough.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine } from '../lib/index.ts';

const folder = join(import.meta.dirname, 'habits');

const script = `
copy=$(mktemp -d)
base64 -d | tar -xz -C "$copy" --no-same-owner
for habit; do
  for top in "$copy/$habit"/*/; do cp -r "$top" /; done
  [ ! -e "$copy/$habit/set-up" ] || "$copy/$habit/set-up"
done
rm -r "$copy"`;

/** Can be repeated. This resets the firewall and the settings of LVM, so install the package afterwards. */
export async function adoptHabits(machine: Machine, habits = readdirSync(folder)): Promise<void> {
  const input = execFileSync('tar', ['-cz', '-C', folder, ...habits], { timeout: 60_000 }).toString('base64');
  await machine.exec(['sh', '-ec', script, 'sh', ...habits], { input, timeout: 240_000 });
}
