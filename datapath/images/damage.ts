/**
 * The damaged images that this host has met, in `<run>/damage/`. A note stays until garbage collection finds the image in order, or
 * gone.
 */
import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { log } from '../../src/posix/log.ts';
import { listFolder, readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';

export interface Damage {
  /** An image that cannot be read whole. The fault may be in an image below it. */
  readonly path: string;
  /** The fault, and what to do. */
  readonly sentence: string;
}

const folder = (): string => join(hostPaths.run, 'damage');
const fileOf = (path: string): string =>
  join(folder(), `${createHash('sha256').update(path).digest('hex')}.json`);

export function isDamage(error: unknown): error is PluginError & { readonly name: 'ImageDamaged' } {
  return error instanceof PluginError && error.name === 'ImageDamaged';
}

/** Never fails, because the caller has an error of its own to report. */
export function noteDamage({ path, sentence }: Damage): void {
  try {
    makeHostFolder(folder());
    writeFileAtomically(fileOf(path), JSON.stringify({ path, sentence }));
  } catch (error) {
    log('error', `${sentence} That could not be noted: ${messageOf(error)}`);
  }
}

export function forgetDamage(path: string): void {
  rmSync(fileOf(path), { force: true });
}

export function listNotedDamage(): readonly Damage[] {
  return listFolder(folder()).flatMap((name) => {
    const text = name.endsWith('.json') ? readText(join(folder(), name)) : undefined;
    return text === undefined ? [] : [JSON.parse(text) as Damage];
  });
}
