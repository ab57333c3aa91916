/**
 * Lets only one host at a time discard the free space of an SR. The hosts also share the time of the last run, so
 * that not each host repeats it every week.
 */
import { closeSync, constants, fsync, openSync } from 'node:fs';
import { promisify } from 'node:util';
import { tryLock } from '../../src/locks/flock.ts';
import { localLocks } from '../../src/locks/holder.ts';
import { posix } from '../../src/posix/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { locksFolder } from '../layout/sr-folder.ts';

/** The ISO time of the last complete run. `begun` during a run, and after an interrupted one. */
const attribute = 'user.gfs2-sr.trimmed';

/** The right to discard free space, until this is disposed of. */
export interface Turn extends Disposable {
  /** A process that inherits this descriptor keeps the turn. */
  readonly descriptor: number;
  /** The time of the last complete run on any host. */
  readonly last: Date | undefined;
  /**
   * Records the start of a run. This also syncs the journal of the filesystem, because blocks of removed files are
   * only free after that.
   */
  readonly begin: () => Promise<void>;
  /** Records the completion of a run. */
  readonly complete: () => void;
}

/**
 * Takes the turn by a lock on the SR's folder of locks. This creates no file, so it needs no space on a full SR.
 *
 * @throws PluginError `TrimRunning` if another process has the turn.
 */
export function takeTurn(sr: AttachedSr): Turn {
  const descriptor = openSync(locksFolder(sr.path), constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    if (!tryLock(descriptor, 'exclusive')) throw isRunning(sr, localLocks(descriptor)[0]?.pid);
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
  const noted = posix().getXattr(descriptor, attribute);
  const last = new Date(noted);
  // If this fails, the only result is an unnecessary run.
  const note = (text: string): void => void posix().setXattr(descriptor, attribute, text);
  return {
    descriptor,
    last: typeof noted === 'number' || Number.isNaN(last.valueOf()) ? undefined : last,
    begin: async () => {
      note('begun');
      await promisify(fsync)(descriptor);
    },
    complete: () => note(new Date().toISOString()),
    [Symbol.dispose]: () => closeSync(descriptor),
  };
}

function isRunning(sr: AttachedSr, pid: number | undefined): PluginError {
  return new PluginError(
    'TrimRunning',
    `The free space of the SR ${sr.uuid} is being discarded already, by ${pid === undefined ? 'another host' : `process ${pid} of this host`}.`,
  );
}
