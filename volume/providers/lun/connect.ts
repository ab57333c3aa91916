/** Connects this host's kernel to a LUN, and disconnects it. */

import { Reverter } from '../../../src/call/reverter.ts';
import { log } from '../../../src/posix/log.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { LunUse, OpenLun, SeenLun } from '../driver/transport.ts';
import { findLunUse, findUsesOf, forgetLunUse, noteLunUse } from './lun-use.ts';
import { transportOf } from './transports.ts';

/** A LUN that this host's kernel has connected. */
export interface ConnectedLun extends OpenLun {
  /** Reverts only what this call did. */
  undo(): Promise<void>;
}

/**
 * Connects this host's kernel to a LUN. Disconnects it again after a failure.
 *
 * @throws NumberedError 68, 141; PluginError.
 */
export async function connectLun(
  { prepare, reach }: Pick<SeenLun, 'prepare' | 'reach'>,
  use: Omit<LunUse, keyof SeenLun['reach']>,
  onStep: (step: 'noted' | 'logged-in') => void,
): Promise<ConnectedLun> {
  const before = findLunUse(use.uuid);
  const connection = prepare(findUsesOf(use.scsiId).length === 0);
  noteLunUse({ ...before, ...use, ...reach });
  onStep('noted');
  const undo = async (): Promise<void> => {
    const { releaseLun } = await import('../../../cluster/index.ts');
    await releaseLun(use.scsiId);
    await connection.undo();
    if (before === undefined) forgetLunUse(use.uuid);
    else noteLunUse(before);
  };
  await using reverter = new Reverter(`the connection to the LUN ${use.scsiId}`);
  reverter.add(undo);
  const opened = await connection.open(() => onStep('logged-in'));
  reverter.keep();
  return { ...opened, undo };
}

/** Runs a cleanup step. Only logs its failure, because the caller must report the first error. */
export async function attempt(what: string, action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    log('error', `${what}: ${(error as Error).message}`);
  }
}

/** Disconnects a LUN that is not mounted. */
export async function disconnectLun(use: LunUse): Promise<void> {
  const { releaseLun } = await import('../../../cluster/index.ts');
  await releaseLun(use.scsiId);
  await (await transportOf(use)).release(use);
}

/** The device of a LUN that this host should still have connected. */
export async function connectedDevice(use: LunUse): Promise<string> {
  const device = await (await transportOf(use)).findDevice(use.scsiId);
  if (device !== undefined) return device;
  throw new PluginError(
    'SRUnreachable',
    `This host's kernel has no path to the LUN ${use.scsiId} any more; attach the SR again.`,
  );
}
