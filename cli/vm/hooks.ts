/** The commands that the hooks of xenopsd run. */
import { drainVm, unlimitVm } from '../../datapath/running/drain.ts';
import { isUuid } from '../../src/uuid.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';

/** `gfs2-sr vm drain` */
export async function drain(args: readonly string[]): Promise<void> {
  await drainVm(readVm(args));
}

/** `gfs2-sr vm unlimit` */
export async function unlimit(args: readonly string[]): Promise<void> {
  await unlimitVm(readVm(args));
}

function readVm(args: readonly string[]): string {
  const [uuid = '', ...others] = readOptions(args, []).words;
  if (!isUuid(uuid) || others.length > 0) throw new UsageError('one VM must be named, by its uuid');
  return uuid.toLowerCase();
}
