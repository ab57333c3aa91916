/** Saves the state twice: below /run for a restart of the monitor, also on a full disk, and on the disk for the next boot. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { noteTime, readTime } from '../../src/time-note.ts';
import type { StateStore } from './ports.ts';
import { type HaState, isHaState } from './state.ts';

const ofThisBoot = `${hostPaths.run}/ha.json`;
const onDisk = `${hostPaths.state}/ha.json`;
/** Tells script.cc that it must wait for the monitor. */
const leaseMark = `${hostPaths.run}/ha-lease`;
const renewal = `${hostPaths.run}/ha-renewal`;

export const stateFiles: StateStore = {
  read: () => read(ofThisBoot) ?? read(onDisk),
  write(state, hasLease) {
    write(ofThisBoot, state);
    if (hasLease) writeFileSync(leaseMark, '');
    else rmSync(leaseMark, { force: true });
    try {
      write(onDisk, state);
    } catch (error) {
      log(
        'warning',
        `${onDisk} is not saved, so the next boot needs the copies of other hosts: ${messageOf(error)}`,
      );
    }
  },
  noteRenewal: (at) => noteTime(renewal, at),
  readRenewal: () => readTime(renewal),
};

/** A host without a copy gets one from the other hosts before it joins. */
function read(file: string): HaState | undefined {
  try {
    const state: unknown = JSON.parse(readFileSync(file, 'utf8'));
    if (isHaState(state)) return state;
    throw new Error('its content is invalid');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
      log('warning', `${file} is ignored: ${messageOf(error)}`);
    return undefined;
  }
}

function write(file: string, state: HaState): void {
  makeHostFolder(dirname(file));
  writeFileAtomically(file, `${JSON.stringify(state)}\n`);
}
