import { readFileSync } from 'node:fs';
import { hostPaths } from './host-paths.ts';
import { tryRead } from './try-read.ts';

/**
 * Whether this host is its pool's coordinator, by xapi's own file. xapi's socket cannot tell, because it
 * answers for the coordinator on every host.
 */
export function isCoordinator(): boolean {
  return tryRead(() => readFileSync(hostPaths.poolRole, 'utf8').trim() === 'master') ?? false;
}
