import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { setCorosyncPriorities } from './corosync-priority.ts';

/** Starts a fake corosync with several threads in real time. Answers the priorities of its threads after the change. */
async function lowerFake(name: string): Promise<ReadonlySet<string>> {
  const script = `process.title = '${name}'; console.log('ready'); process.stdin.resume();`;
  const fake = spawn('chrt', ['--rr', '1', process.execPath, '-e', script]);
  onTestFinished(() => void fake.kill());
  await Promise.race([once(fake.stdout, 'data'), once(fake, 'exit')]);
  const pidFile = join(mkdtempSync(join(tmpdir(), 'priority-')), 'corosync.pid');
  writeFileSync(pidFile, `${fake.pid}\n`);
  setCorosyncPriorities(pidFile);
  const priorities = readdirSync(`/proc/${fake.pid}/task`).map((thread) => {
    // proc(5): the nice value is the 19th field, and the policy the 41st.
    const fields = readFileSync(`/proc/${fake.pid}/task/${thread}/stat`, 'utf8').split(' ');
    return fields[40] === '0' ? `nice ${fields[18]}` : 'real time';
  });
  return new Set(priorities);
}

describe.runIf(spawnSync('chrt', ['--rr', '1', 'true']).status === 0)("corosync's priority", () => {
  it('is high in all threads, and leaves other programs a share of the processor', async () => {
    expect(await lowerFake('corosync')).toEqual(new Set(['nice -10']));
  });

  it('is not given to another program that has the pid of an ended corosync', async () => {
    expect(await lowerFake('other')).toEqual(new Set(['real time']));
  });
});
