import { drainVm } from '../../datapath/running/drain.ts';
import { isUuid } from '../../src/uuid.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';

/** `gfs2-sr vm drain` */
export async function drain(args: readonly string[]): Promise<void> {
  const [uuid = '', ...others] = readOptions(args, []).words;
  if (!isUuid(uuid) || others.length > 0) throw new UsageError('one VM must be named, by its uuid');
  await drainVm(uuid.toLowerCase());
}
