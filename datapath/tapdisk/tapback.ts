import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { listProcesses, readText } from '../../src/proc.ts';
import { programOf } from './paths.ts';

/**
 * Whether tapback runs on this host. On XCP-ng and XenServer, it connects guests to tapdisks without a block
 * device.
 */
export function isTapbackRunning(): boolean {
  const isTapback = (pid: number): boolean => programOf(pid) === 'tapback';
  // This file spares the next calls the search.
  const hint = join(hostPaths.run, 'tapback');
  if (isTapback(Number(readText(hint) ?? 0))) return true;
  const pid = listProcesses().find(isTapback);
  if (pid === undefined) return false;
  try {
    makeHostFolder(hostPaths.run, 0o755);
    writeFileSync(hint, `${pid}\n`, { mode: 0o600 });
  } catch {
    // The next call searches again.
  }
  return true;
}
