/** XCP-ng's systemd puts every process into a group of the controller `cpu`, and its kernel gives those groups no real time. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nativeFile } from '../../src/addon.ts';

const root = '/sys/fs/cgroup/cpu';
const groupOf = (pid: number | 'self' | undefined): string | undefined =>
  /[:,]cpu(?:,\w+)*:(.*)/.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1];

/** Debian's kernel has no such groups, and containers cannot make them. */
const hasGroups =
  existsSync(`${root}/cpu.rt_runtime_us`) &&
  groupOf('self') === '/' &&
  spawnSync('sh', ['-c', `test -w ${root}/tasks && chrt --rr 1 true`]).status === 0;

/** Starts a program in a new group, and waits for its first output. */
async function startIn(
  suffix: string,
  ...command: readonly string[]
): Promise<{ child: ChildProcess; output: string }> {
  const group = `${root}/gfs2-sr-test-${process.pid}${suffix}`;
  mkdirSync(group);
  const child = spawn('sh', ['-c', 'echo $$ >"$0/tasks" && exec "$@"', group, ...command]);
  const end = once(child, 'exit');
  onTestFinished(async () => {
    child.kill();
    await end;
    rmdirSync(group);
  });
  const [output] = await Promise.race([once(child.stdout, 'data'), end]);
  return { child, output: String(output) };
}

/** proc(5): the policy is the 41st field, and SCHED_RR is 2. */
const areInRealTime = ({ pid }: ChildProcess): readonly boolean[] => [
  ...new Set(
    readdirSync(`/proc/${pid}/task`).map(
      (thread) => readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8').split(' ')[40] === '2',
    ),
  ),
];

/** Asks for real time as the watcher of free space does, and prints the answers. */
const asker = [
  process.execPath,
  '--input-type=module',
  '-e',
  `import { readdirSync } from 'node:fs';
  import { posix } from '${join(import.meta.dirname, '../../src/posix/index.ts')}';
  const errors = readdirSync('/proc/self/task').map((thread) => posix().setRealTime(Number(thread), true));
  process.stdout.write([...new Set(errors)].join());
  process.stdin.resume();`,
];

describe.runIf(hasGroups)('real time', () => {
  it('reaches all threads of a process in a slice', async () => {
    const { child, output } = await startIn('.slice', ...asker);
    expect([output, areInRealTime(child)]).toEqual(['0', [true]]);
  });

  it("reaches the reader of the kernel's log in a slice", async () => {
    const newest = String(Number.MAX_SAFE_INTEGER);
    const { child } = await startIn('.slice', nativeFile('follow-kernel-log'), newest);
    expect(areInRealTime(child)).toEqual([true]);
  });

  it('is refused in any other group, and the process stays there', async () => {
    const { child, output } = await startIn('-limit', ...asker);
    expect(output).toBe(String(constants.errno.EPERM));
    expect(groupOf(child.pid)).toMatch(/-limit$/);
  });
});
