/** A process that reads chains of qcow2 images under the locks of a read-only disk. It answers each `Read` with a `Seen`. */
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { lockChain } from '../../datapath/images/chain.ts';
import { PluginError } from '../../src/smapi/errors.ts';

export interface Read {
  readonly file: string;
  /** Milliseconds before the lock is taken. */
  readonly delay: number;
  /** Milliseconds between opening the chain and reading it. If undefined, the message `read` ends the pause. */
  readonly pause: number | undefined;
}

/** The checksum of each image by its path, or the error with which the disk did not start. */
export type Seen = { readonly checksums: Record<string, number> } | { readonly refusal: string };

process.on('message', async (message: Read | 'read') => {
  if (message !== 'read') process.send?.(await readChain(message));
});

async function readChain({ file, delay, pause }: Read): Promise<Seen> {
  const { promise: told, resolve } = Promise.withResolvers();
  if (pause === undefined) process.once('message', resolve);
  await sleep(delay);
  using stack = new DisposableStack();
  const opened = new Map<string, number>();
  try {
    const { images } = stack.use(await lockChain(file, 'qcow2', true));
    for (const { path } of images) opened.set(path, stack.adopt(openSync(path, 'r'), closeSync));
  } catch (error) {
    return {
      refusal: error instanceof PluginError ? error.name : String((error as NodeJS.ErrnoException).code),
    };
  }
  await (pause === undefined ? told : sleep(pause));
  return { checksums: Object.fromEntries([...opened].map(([path, fd]) => [path, crc32(readFileSync(fd))])) };
}
