/** A Unix socket for root, with one short request and one answer on each connection. */
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { makeHostFolder } from './own-folder.ts';
import { PluginError } from './smapi/errors.ts';

/** Characters of a request. */
const longest = 1_000;

/** @param answer gets the request as a promise, so that it can answer if the request is too long. */
export async function serveSocket(
  path: string,
  answer: (request: Promise<string>) => Promise<string>,
): Promise<Server> {
  makeHostFolder(dirname(path));
  // The socket of a process that died. systemd starts one at a time.
  rmSync(path, { force: true });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => {});
    answer(readRequest(socket)).then(
      (text) => socket.end(text),
      () => socket.destroy(),
    );
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, resolve);
  });
  chmodSync(path, 0o600);
  return server;
}

/** Leaves the socket open for the answer, as `text` would not. */
async function readRequest(socket: Socket): Promise<string> {
  let request = '';
  for await (const chunk of socket.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
    request += chunk;
    if (request.length > longest) throw new PluginError('InvalidRequest', 'The request is too long.');
  }
  return request;
}
