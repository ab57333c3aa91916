import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { flushLun } from './preload.ts';

/**
 * The command and first arguments that start a program on this process's Node. An installed Node needs its
 * own loader and libraries.
 */
export function ownNode(): readonly [string, ...string[]] {
  const runtime = join(import.meta.dirname, 'runtime');
  const [loader, node] = [join(runtime, 'loader'), join(runtime, 'node')];
  return existsSync(loader)
    ? [loader, '--library-path', runtime, '--preload', flushLun, '--argv0', node, node]
    : [process.execPath];
}
