/** Serves script.cc. A request is the script's command line. The answer is the exit code, a space, the text and a zero byte. */
import type { Server } from 'node:net';
import { hostPaths } from '../../src/host-paths.ts';
import { serveSocket } from '../../src/request-socket.ts';
import type { Scripts } from './scripts.ts';

export function serveScripts(scripts: Scripts): Promise<Server> {
  return serveSocket(`${hostPaths.run}/ha.socket`, async (request) => {
    const { code, text } = await scripts.run(await request);
    return `${code} ${text}\0`;
  });
}
