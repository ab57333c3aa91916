/** `/dev/loop-control` and the nodes of loop devices. */

import { closeSync, existsSync, openSync } from 'node:fs';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { loopIoctls, loopRequests } from './ioctls.ts';

const control = '/dev/loop-control';

/** How often to try another device after other processes took the chosen one. */
const maxAttempts = 256;

/**
 * Makes sure that the kernel has loop devices, and loads their module if necessary.
 *
 * @throws PluginError `LoopMissing` if there are none.
 */
export async function loadLoopModule(): Promise<void> {
  if (existsSync(control)) return;
  let why = '';
  try {
    const { run } = await import('../../src/commands/run.ts');
    await run('modprobe', ['loop']);
  } catch (error) {
    why = ` (${messageOf(error)})`;
  }
  if (!existsSync(control)) {
    throw new PluginError(
      'LoopMissing',
      `This host has no ${control}, which disks in raw files need; load the kernel's loop module with "modprobe loop"${why}.`,
    );
  }
}

/** The number of a loop device that was free a moment ago. The kernel makes a new device if none is free. */
function freeLoop(): number {
  const fd = openSync(control, 'r+');
  try {
    const number = loopIoctls().control(fd, loopRequests.getFree, 0);
    if (number >= 0) return number;
    throw new PluginError(
      'NoFreeLoop',
      `The kernel has no free loop device (errno ${-number}). Raise the loop module's max_loop, or deactivate disks.`,
    );
  } finally {
    closeSync(fd);
  }
}

/** A loop device that this process has open. */
export interface OpenLoop extends Disposable {
  readonly number: number;
  readonly descriptor: number;
}

/**
 * Binds a free device, and returns it open.
 *
 * @param bind answers 0 or a negative errno.
 * @throws PluginError `LoopFailed`, `NoFreeLoop`.
 */
export async function takeFreeLoop(flags: 'r' | 'r+', bind: (loop: OpenLoop) => number): Promise<OpenLoop> {
  for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
    const number = freeLoop();
    const loop = tryOpenLoop(number, flags);
    let result = -constants.errno.EBUSY;
    try {
      if (loop !== undefined) result = bind(loop);
    } finally {
      if (result !== 0) loop?.[Symbol.dispose]();
    }
    if (loop !== undefined && result === 0) return loop;
    if (result !== -constants.errno.EBUSY) {
      throw new PluginError(
        'LoopFailed',
        `The kernel did not bind ${loopPath(number)} to the image (errno ${-result}).`,
      );
    }
    // Another process took the device. The random delay keeps two calls from colliding again and again.
    await sleep(Math.random() * 4);
  }
  throw new PluginError(
    'NoFreeLoop',
    `Other processes took ${maxAttempts} free loop devices first; try again.`,
  );
}

/** Opens a loop device that another process may be clearing. Newer kernels refuse that for a moment: the answer is then undefined. */
export function tryOpenLoop(number: number, flags: 'r' | 'r+'): OpenLoop | undefined {
  try {
    const descriptor = openLoop(number, flags);
    return { number, descriptor, [Symbol.dispose]: () => closeSync(descriptor) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENXIO') return undefined;
    throw error;
  }
}

/** Opens a loop device by its number. The caller closes it. */
export function openLoop(number: number, flags: 'r' | 'r+'): number {
  const path = loopPath(number);
  try {
    return openSync(path, flags);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    // devtmpfs makes the nodes of new devices, but /dev can be another filesystem.
    const made = loopIoctls().makeNode(path, number);
    if (made < 0 && made !== -constants.errno.EEXIST) {
      throw new PluginError('LoopNodeMissing', `The device node ${path} cannot be made (errno ${-made}).`);
    }
    return openSync(path, flags);
  }
}

/** `/dev/loop<number>`. */
export function loopPath(number: number): string {
  return `/dev/loop${number}`;
}
