/** Programs of scenarios that run on a host itself, by the Node that is installed there. */
import { strict as assert } from 'node:assert';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { build } from 'rolldown';
import type { ExecOptions, ExecResult } from '../../lib/index.ts';
import type { Host } from './host.ts';

const sources = join(import.meta.dirname, '../on-host');
const runtime = '/usr/libexec/gfs2-iscsi-sr/runtime';
const compiled = new Map<string, string>();

/** Node could strip the types itself, but an emulated host needs 5 s for that at each start. */
async function compile(program: string): Promise<string> {
  const input = join(sources, `${program}.ts`);
  const { output } = await build({ input, platform: 'node', write: false, output: { codeSplitting: false } });
  return output[0].code;
}

function pathOf(program: string): string {
  const code = compiled.get(program) ?? assert.fail(`${program} is on no host yet`);
  return `/run/lab-${program}-${createHash('sha256').update(code).digest('hex').slice(0, 8)}.mjs`;
}

/** The words of a command that runs a program of the folder on-host, after {@link putProgram}. */
export function programCommand(program: string, args: readonly string[]): readonly string[] {
  return [`${runtime}/loader`, '--library-path', runtime, `${runtime}/node`, pathOf(program), ...args];
}

/** Copies a program to a host, which keeps it until its next boot. */
export async function putProgram(host: Host, program: string): Promise<void> {
  const input = compiled.get(program) ?? (await compile(program));
  compiled.set(program, input);
  // The rename keeps a running copy whole.
  const script = '[ -e "$1" ] || { cat >"$1.$$" && mv "$1.$$" "$1"; }';
  await host.exec(['sh', '-c', script, 'sh', pathOf(program)], { input });
}

/** Runs a program on a host. */
export async function runProgram(
  host: Host,
  program: string,
  args: readonly string[],
  options?: ExecOptions,
): Promise<ExecResult> {
  await putProgram(host, program);
  return await host.exec(programCommand(program, args), options);
}
