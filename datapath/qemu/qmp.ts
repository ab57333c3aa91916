/** QMP, the control protocol of QEMU (docs/interop/qmp-spec of QEMU). Each line is a JSON document. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../../src/smapi/errors.ts';

/** Milliseconds until the next attempt if the socket's queue is full. */
const retryPause = 10;

/** A connection to a process of QEMU. */
export interface Qmp {
  /**
   * Runs a command and returns its result.
   *
   * @throws QmpRefusal with QEMU's words; PluginError `DiskUnresponsive`.
   */
  execute(command: string, parameters?: Readonly<Record<string, unknown>>): Promise<unknown>;
}

/** A command that QEMU refused, in its words. */
export class QmpRefusal extends Error {}

/** A line from QEMU: a result, an error or an event. */
interface Message {
  /** The id of the command. An error lacks it if QEMU could not parse the command. */
  readonly id?: string;
  readonly return?: unknown;
  readonly error?: { readonly desc: string };
}

/**
 * Connects to a process of QEMU, and waits for its greeting. QEMU greets after it has processed its command
 * line.
 *
 * If a caller gives up or dies during a command, QEMU sends the answer to the next connection. So each command has an id.
 *
 * @param timeout milliseconds for each command, so that a slow process can complete a change of many steps. A command
 * that is repeated to wait for a state has that time only once.
 * @throws PluginError `DiskUnresponsive` if it does not answer, or has ended.
 */
export async function withQmp<T>(socket: string, timeout: number, use: (qmp: Qmp) => Promise<T>): Promise<T> {
  const connection = await connectInTurn(socket, timeout);
  const failure = Promise.withResolvers<never>();
  failure.promise.catch(() => {});
  const fail = (why: string): void => failure.reject(unresponsive(socket, why));
  connection.on('error', (error: NodeJS.ErrnoException) => fail(error.code ?? error.message));
  connection.on('close', () => fail('it has closed the connection'));
  const lines = createInterface({ input: connection })[Symbol.asyncIterator]();

  const next = async (): Promise<string> => {
    const { value, done } = await Promise.race([lines.next(), failure.promise]);
    return done === true ? await failure.promise : value;
  };
  let isNegotiated = false;
  const answer = async (id: string): Promise<unknown> => {
    for (;;) {
      const message = JSON.parse(await next()) as Message;
      // Earlier versions send no ids. The answers to their commands come before the end of the negotiation.
      const isOwn = message.id === undefined ? isNegotiated : message.id === id;
      if (!isOwn) continue;
      if (message.error !== undefined) throw new QmpRefusal(message.error.desc);
      if ('return' in message) return message.return;
    }
  };
  const until = async <R>(end: number, what: string, read: () => Promise<R>): Promise<R> => {
    const late = `waited ${timeout} ms for ${what}`;
    if (performance.now() > end) throw unresponsive(socket, late);
    const timer = setTimeout(() => fail(late), end - performance.now());
    try {
      return await read();
    } finally {
      clearTimeout(timer);
    }
  };
  let last = { request: '', end: 0 };
  const execute: Qmp['execute'] = async (command, parameters) => {
    const request = JSON.stringify([command, parameters]);
    if (request !== last.request) last = { request, end: performance.now() + timeout };
    return await until(last.end, command, () => {
      // The id is short, because QEMU reads each byte by a system call.
      const id = Math.random().toString(36).slice(2, 10);
      connection.write(`${JSON.stringify({ execute: command, arguments: parameters, id })}\n`);
      return answer(id);
    });
  };
  try {
    await until(performance.now() + timeout, 'its greeting', async () => {
      // The lines before the greeting are for an earlier connection, which may have read a part of them.
      while (!(await next()).startsWith('{"QMP"'));
    });
    await execute('qmp_capabilities').catch((error: unknown) => {
      // The same command of an earlier connection can take effect on this one.
      if (!(error instanceof QmpRefusal && error.message.includes('already complete'))) throw error;
    });
    isNegotiated = true;
    return await use({ execute });
  } finally {
    connection.destroy();
  }
}

/** Connects, and tries again while the socket's queue is full. QEMU serves one connection at a time. */
async function connectInTurn(socket: string, timeout: number): Promise<Socket> {
  for (const end = performance.now() + timeout; ; await sleep(retryPause)) {
    const connection = connect(socket);
    try {
      await once(connection, 'connect');
      return connection;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== 'EAGAIN' || performance.now() >= end) throw unresponsive(socket, code ?? String(error));
    }
  }
}

function unresponsive(socket: string, why: string): PluginError {
  return new PluginError('DiskUnresponsive', `The disk's process does not answer at ${socket} (${why}).`);
}
