/** The state of a mounted gfs2, without any I/O to its storage. */

import { readFileSync } from 'node:fs';
import { tryRead } from '../../../src/try-read.ts';
import { splitLockTable } from '../../layout/gfs2-superblock.ts';

/** Explains why a filesystem's lockspace waits, without a full stop; undefined if it does not wait. */
export async function explainWait(lockTable: string): Promise<string | undefined> {
  const { lockspaceWait } = await import('../../../cluster/index.ts');
  try {
    const sentence = await lockspaceWait(splitLockTable(lockTable).filesystem);
    return sentence?.replace(/\.$/, '');
  } catch (error) {
    return (error as Error).message.replace(/\.$/, '');
  }
}

/** Whether the kernel has withdrawn the filesystem after an error; undefined if it is not mounted here. */
export function isWithdrawn(lockTable: string): boolean | undefined {
  return tryRead(() => readFileSync(`/sys/fs/gfs2/${lockTable}/withdraw`, 'utf8').trim() === '1');
}
