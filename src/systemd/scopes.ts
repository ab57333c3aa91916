/** Scopes: systemd's units for processes that systemd has not started. */

import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { mountOf } from '../mounts.ts';
import { PluginError } from '../smapi/errors.ts';
import { messageOf } from '../text/error-message.ts';
import { withSystemd } from './bus.ts';
import { logOf } from './logs.ts';

/** A new scope. */
export interface Scope {
  /** The unit's name, such as `disk-1.scope`. It must not exist yet. */
  readonly name: string;
  readonly description: string;
  /** The slice's name. systemd creates the slice if necessary. */
  readonly slice: string;
  /**
   * The order at the host's shutdown: systemd stops the units of `after` later than the scope, and those of
   * `before` earlier.
   */
  readonly after: readonly string[];
  readonly before: readonly string[];
}

/** Milliseconds for all of it. */
const limit = 20_000;

/**
 * Moves processes, and all that they will start, out of their control group into a scope. So they survive
 * when that group is killed. The scope disappears when its last process has ended. systemd stops a scope by
 * SIGTERM.
 *
 * @throws PluginError `SystemdUnavailable`, also if one of the processes ends meanwhile.
 */
export async function moveToScope(pids: readonly number[], scope: Scope): Promise<void> {
  const { name, description, slice, after, before } = scope;
  try {
    await withSystemd(limit, async (systemd) => {
      await systemd.startTransient(name, [
        ['Description', 's', description],
        ['Slice', 's', slice],
        ['After', 'as', after],
        ['Before', 'as', before],
        ['PIDs', 'au', pids],
      ]);
    });
    const end = performance.now() + limit;
    // systemd answers when it has queued the job, but the kernel shows when the job is done.
    while (pids.some((pid) => !readFileSync(`/proc/${pid}/cgroup`, 'utf8').includes(`/${name}`))) {
      if (performance.now() >= end) throw new Error(`its control group did not change within ${limit} ms`);
      await sleep(2);
    }
  } catch (error) {
    throw new PluginError(
      'SystemdUnavailable',
      `systemd did not take process ${pids.join(' and ')} into ${name} (${messageOf(error)}). See ${logOf(name)}, and check if dbus.service runs.`,
      { cause: error },
    );
  }
}

/** The name of the mount unit of the filesystem that a path is on. */
export function mountUnitOf(path: string): string {
  return `${escapePath(mountOf(path)?.path ?? '/')}.mount`;
}

/** As systemd-escape(1) does with `--path`. */
function escapePath(path: string): string {
  const names = path.replace(/^\/+|\/+$/g, '');
  if (names === '') return '-';
  return [...Buffer.from(names)]
    .map((byte, index) => {
      const character = String.fromCharCode(byte);
      if (character === '/') return '-';
      const plain = /[A-Za-z0-9:_.]/.test(character) && !(index === 0 && character === '.');
      return plain ? character : `\\x${byte.toString(16).padStart(2, '0')}`;
    })
    .join('');
}
