import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { setCorosyncPriorities } from './corosync-priority.ts';

/** Starts a fake corosync with several threads in real time, in a session of its own. Answers its pid after the change. */
async function lowerFake(name: string): Promise<number | undefined> {
  const script = `process.title = '${name}'; console.log('ready'); process.stdin.resume();`;
  const fake = spawn('chrt', ['--rr', '1', process.execPath, '-e', script], { detached: true });
  onTestFinished(() => void fake.kill());
  await Promise.race([once(fake.stdout, 'data'), once(fake, 'exit')]);
  const pidFile = join(mkdtempSync(join(tmpdir(), 'priority-')), 'corosync.pid');
  writeFileSync(pidFile, `${fake.pid}\n`);
  setCorosyncPriorities(pidFile);
  return fake.pid;
}

function prioritiesOf(pid: number | undefined): ReadonlySet<string> {
  const priorities = readdirSync(`/proc/${pid}/task`).map((thread) => {
    // proc(5): the nice value is the 19th field, and the policy the 41st.
    const fields = readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8').split(' ');
    return fields[40] === '0' ? `nice ${fields[18]}` : 'real time';
  });
  return new Set(priorities);
}

describe.runIf(spawnSync('chrt', ['--rr', '1', 'true']).status === 0)("corosync's priority", () => {
  it('is high in all threads, and leaves other programs a share of the processor', async () => {
    expect(prioritiesOf(await lowerFake('corosync'))).toEqual(new Set(['nice -10']));
  });

  it.runIf(existsSync('/proc/self/autogroup'))('is high among the sessions, too', async () => {
    expect(readFileSync(`/proc/${await lowerFake('corosync')}/autogroup`, 'utf8')).toMatch(/ nice -10$/m);
  });

  it('is not given to another program that has the pid of an ended corosync', async () => {
    expect(prioritiesOf(await lowerFake('other'))).toEqual(new Set(['real time']));
  });
});
