/**
 * A process that runs calls of installed plugins and commands, one after the other, for any host of a test. As in a process
 * that stands by for xapi (src/standby/), each call has variables of its own in all modules; unlike there it has an
 * environment of its own as well, and secrets do not end the process.
 *
 * Requests and exit codes are lines of JSON on descriptor 3.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import type { posix } from '../../src/posix/index.ts';
import { tellEndOfCall, untilEndOfCall } from '../../src/standby/end-of-call.ts';
import { Program } from '../../src/standby/program.ts';
import { Traces } from '../../src/standby/traces.ts';
import { failRead } from './failing-read.ts';

/** What to run, and the files that are its standard streams. */
export interface Request {
  readonly bundle: string;
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly input: string;
  readonly output: string;
  readonly errors: string;
}

const channel = new Socket({ fd: 3 });
const programs = new Map<string, Program>();
let traces: Traces | undefined;

createInterface({ input: channel }).on('line', async (line) => {
  const request = JSON.parse(line) as Request;
  // Only the call keeps the process busy now: one that waits for nothing has to end.
  channel.unref();
  traces ??= new Traces();
  const exitCode = await run(request);
  const isClean = await traces.remove();
  channel.ref();
  channel.write(`${JSON.stringify({ exitCode, isClean })}\n`);
  if (!isClean) channel.end(() => process.exit());
});

async function run({ bundle, words, environment, input, output, errors }: Request): Promise<number> {
  const program = programs.get(bundle) ?? new Program(bundle);
  programs.set(bundle, program);
  // The copy that the call gets, too.
  const native = createRequire(bundle)(join(dirname(bundle), 'posix.node')) as ReturnType<typeof posix>;
  const [read, answer, log] = [openSync(input, 'r'), openSync(output, 'a'), openSync(errors, 'a')];
  native.takeStreams(read, log);
  native.allowDeadline();
  for (const [name, to] of [
    ['stdout', answer],
    ['stderr', log],
  ] as const) {
    Object.defineProperty(process, name, { value: writeTo(to), configurable: true });
  }
  process.argv = [process.execPath, bundle, ...words];
  takeEnvironment({ ...environment, GFS2_SR_ANSWER: String(answer) });
  const ended = untilEndOfCall();
  const restoreReads = failRead();
  program.run();
  const exitCode = await ended;
  restoreReads();
  const nothing = openSync('/dev/null', 'r+');
  native.takeStreams(nothing, nothing);
  for (const descriptor of [read, answer, log, nothing]) closeSync(descriptor);
  return exitCode;
}

/** In place, so that threads and addons see it as well. */
function takeEnvironment(variables: Readonly<Record<string, string | undefined>>): void {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, variables);
}

function writeTo(descriptor: number): Writable {
  return new Writable({
    write(chunk: Uint8Array, _encoding, done) {
      writeSync(descriptor, chunk);
      done();
    },
  });
}

// A command's last act; what it has left under way is seen by its traces.
process.exit = ((code = process.exitCode) => {
  tellEndOfCall(Number(code ?? 0));
}) as typeof process.exit;
