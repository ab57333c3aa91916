/**
 * Runs one call of a plugin as a process, after the launcher has started Node.
 *
 * Exit codes:
 *
 *   0  the result is on stdout
 *   1  the call failed, or stdout did not accept the result. The error is JSON on stdout if the caller used JSON;
 *      otherwise it is a sentence on stderr
 *   2  the command line has a usage error
 */

import { readSync, writeSync } from 'node:fs';
import { TextDecoder } from 'node:util';
import { hostPaths } from '../host-paths.ts';
import { requireOwnFolder } from '../own-folder.ts';
import { posix } from '../posix/index.ts';
import { parseArguments } from '../smapi/command-line.ts';
import { NamedError, PluginError, SmapiError, toWireError } from '../smapi/errors.ts';
import { type CallName, calls, type Handler, type Plugin } from '../smapi/interface.ts';
import { formatJson, formatJsonPieces, type Json, parseJson } from '../smapi/json.ts';
import { DecodeError, type Schema } from '../smapi/schema.ts';
import { tellEndOfCall } from '../standby/end-of-call.ts';
import { messageOf } from '../text/error-message.ts';
import { answerDescriptor } from './answer.ts';
import { deadlineFor, endDeadline } from './deadline.ts';

/** The maximum size of a request in bytes. Real ones have a few hundred. */
const maxRequest = 4 * 1024 * 1024;

/** Receives every failure, with the known details of the call. */
export type FailureListener = (failure: {
  call: string;
  dbg: string;
  error: unknown;
}) => Promise<void> | void;

/**
 * Runs the call that `entry` names, and exits. A standing-by process continues instead if the call ended
 * normally: with a result, or with an error for the caller.
 *
 * @param entry the entry file's name, such as `SR.probe`; its case does not matter.
 * @param argv the arguments after the entry.
 */
export async function runEntry(
  plugin: Plugin,
  entry: string,
  argv: readonly string[],
  onFailure: FailureListener,
): Promise<void> {
  const speaksJson = argv.includes('--json') || argv.includes('-j');
  const answer = answerDescriptor();
  let dbg = '';
  let hasSecrets = false;
  let isFailing = false;
  deadlineFor(entry, speaksJson);
  const report = async (error: unknown): Promise<void> => {
    try {
      await onFailure({ call: entry, dbg, error });
    } catch {
      // The caller's answer matters more than our log.
    }
    endDeadline();
    if (speaksJson) print(answer, `${formatJson(toWireError(error))}\n`);
    else print(2, `${entry}: ${messageOf(error)}\n`);
  };
  const fail = async (error: unknown): Promise<void> => {
    if (isFailing) return;
    isFailing = true;
    await report(error);
    exit(1);
  };
  // A process that continues must not keep secrets in its memory.
  const end = (code: number): void => {
    if (hasSecrets || !tellEndOfCall(code)) exit(code);
  };
  process.on('uncaughtException', fail);
  process.on('unhandledRejection', fail);
  process.on('beforeExit', () => fail(new Error(`${entry} ended without an answer.`)));

  try {
    // Programs that this call starts can run for a long time. They must not keep the caller's files open.
    posix().closeOnExec();
    const name = implementedCall(plugin, entry);
    hasSecrets = Object.hasOwn(calls[name].parameters, 'configuration');
    const request = parseArguments(entry, name, argv);
    if (request.kind === 'help' || request.kind === 'usage-error') {
      print(request.kind === 'help' ? answer : 2, request.text);
      return end(request.kind === 'help' ? 0 : 2);
    }
    requireOwnFolder(hostPaths.run);
    const given = request.kind === 'json' ? readRequest() : request.parameters;
    dbg = typeof given.dbg === 'string' ? given.dbg : '';
    const result = await perform(plugin, name, given);
    endDeadline();
    const isWritten = formatJsonPieces(result).every((piece) => print(answer, piece)) && print(answer, '\n');
    if (!isWritten) print(2, `${entry}: its answer could not be written to standard output.\n`);
    end(isWritten ? 0 : 1);
  } catch (error) {
    if (!(error instanceof SmapiError || error instanceof DecodeError)) return await fail(error);
    await report(error);
    end(1);
  }
}

function implementedCall(plugin: Plugin, entry: string): CallName {
  const name = (Object.keys(plugin) as CallName[]).find(
    (known) => known.toLowerCase() === entry.toLowerCase(),
  );
  if (name === undefined) {
    throw new NamedError(
      'Unimplemented',
      entry,
      `This plugin has no call ${entry}; link only the entries it lists.`,
    );
  }
  return name;
}

async function perform(plugin: Plugin, name: CallName, given: Readonly<Record<string, Json>>): Promise<Json> {
  const { parameters, result } = calls[name] as {
    parameters: Readonly<Record<string, Schema<unknown>>>;
    result: Schema<unknown>;
  };
  const decoded: Record<string, unknown> = {};
  for (const [parameter, schema] of Object.entries(parameters)) {
    const value = Object.hasOwn(given, parameter) ? given[parameter] : undefined;
    if (value === undefined) throw new DecodeError(`parameter ${parameter}`, schema.ty, undefined);
    decoded[parameter] = schema.decode(value, `parameter ${parameter}`);
  }
  const load = plugin[name] as () => Promise<Handler<CallName>>;
  const handler = (await load()) as (parameters: unknown) => unknown;
  return result.encode(await handler(decoded), 'result');
}

function readRequest(): Readonly<Record<string, Json>> {
  const text = readLineOfJson();
  if (typeof text !== 'object' || text === null || Array.isArray(text)) {
    throw new PluginError(
      'BadRequest',
      'The request on standard input must be one JSON object of named parameters.',
    );
  }
  return text as Readonly<Record<string, Json>>;
}

/**
 * Reads standard input until its end, or until a line end after a complete document. xapi closes standard
 * input, but a person at a terminal does not.
 */
function readLineOfJson(): Json {
  const chunks: Buffer[] = [];
  let length = 0;
  for (;;) {
    const chunk = readChunk();
    length += chunk.length;
    if (length > maxRequest) {
      throw new PluginError(
        'BadRequest',
        `The request on standard input is longer than ${maxRequest} bytes.`,
      );
    }
    const ended = chunk.length === 0;
    chunks.push(chunk);
    if (!ended && chunk.at(-1) !== 0x0a) continue;
    try {
      return parseJson(new TextDecoder('utf-8', { fatal: true }).decode(Buffer.concat(chunks)));
    } catch (error) {
      if (!ended) continue;
      // The parser's message quotes the request, which may contain a secret.
      const why =
        length === 0
          ? 'is empty'
          : error instanceof SyntaxError
            ? 'is not valid JSON'
            : 'is not UTF-8, or nested too deeply';
      throw new PluginError(
        'BadRequest',
        `The request on standard input ${why}; send one JSON object of named parameters.`,
      );
    }
  }
}

function readChunk(): Buffer {
  const buffer = Buffer.allocUnsafe(65536);
  for (;;) {
    try {
      return buffer.subarray(0, readSync(0, buffer));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // A closed or write-only standard input counts as empty.
      if (code === 'EOF' || code === 'EBADF' || code === 'EISDIR') return Buffer.alloc(0);
      if (code !== 'EAGAIN') throw error;
      pause();
    }
  }
}

/** Writes all of `text`, even to a slow non-blocking pipe. Returns whether that succeeded. */
function print(fd: number, text: string): boolean {
  let rest = Buffer.from(text);
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(fd, rest));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== 'EAGAIN') return false;
      pause();
    }
  }
  return true;
}

/**
 * Ends the process at once. Node itself would first wait for its threads, for example for a request to a dead
 * name server.
 */
function exit(code: number): never {
  if (process.getActiveResourcesInfo().some((kind) => kind.includes('Req'))) {
    process.emit('exit', code);
    try {
      posix().exit(code);
    } catch {
      // Without the addon, the exit only takes longer.
    }
  }
  process.exit(code);
}

function pause(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
}
