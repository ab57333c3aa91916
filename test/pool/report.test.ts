/** `gfs2-sr diagnostics --pool` with a fake xapi. The other host runs the real program. */
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { describeClock } from '../../cli/diagnostics/time-line.ts';
import { DecisionRecord } from '../../cluster/monitor/decision-record.ts';
import { parseTime } from '../../src/systemd/log-lines.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { singleProcess } from '../support/installation.ts';
import { runProcess } from '../support/xapi.ts';
import { type FakeHost, Refusal, serveFakePool } from './fake-pool.ts';

const folder = mkdtempSync(join(tmpdir(), 'report-'));
afterAll(() => rmSync(folder, { recursive: true }));
const uuidOf = (host: string): string => `00000000-0000-4000-8000-00000000000${host.at(-1)}`;
const account = (sentence: string) => ({ began: [sentence], ended: [], facts: ['a fact'] });

function put(host: string, file: string, text: string): void {
  mkdirSync(dirname(join(folder, host, file)), { recursive: true });
  writeFileSync(join(folder, host, file), `${text}\n`);
}

function environmentOf(host: string): Readonly<Record<string, string>> {
  put(host, 'etc/systemd/journald.conf', 'Storage=none');
  put(host, 'inventory', `INSTALLATION_UUID='${uuidOf(host)}'`);
  return {
    GFS2_SR_LOG_ROOT: join(folder, host),
    GFS2_SR_STATE_DIR: join(folder, host),
    GFS2_SR_RUN_DIR: join(folder, host, 'run'),
    GFS2_SR_INVENTORY_FILE: join(folder, host, 'inventory'),
    GFS2_SR_XAPI_SOCKET: join(folder, 'xapi'),
  };
}

async function decide(host: string, time: string, sentence: string): Promise<void> {
  using _ = vi.spyOn(Date, 'now').mockReturnValue(Date.parse(time));
  await using record = new DecisionRecord(join(folder, host));
  await record.add(account(sentence));
}

function fakeHost(name: string): FakeHost {
  return {
    ...{ name, uuid: uuidOf(name), addresses: { management: '192.0.2.1' } },
    async plugin(call) {
      if (name === 'host3') throw new Refusal('HOST_OFFLINE');
      const [command, ...args] = singleProcess(
        'gfs2-sr-host',
        'gfs2-sr-host',
        `<methodName>${call}</methodName>`,
      );
      const { stdout } = await runProcess(command, args, '', environmentOf(name));
      return /<name>Value<\/name><value>(.*?)<\/value>/s.exec(stdout)?.[1] ?? stdout;
    },
  };
}

it('has the decisions and logs of all hosts in one time line, names the missing host, and has no secrets', async () => {
  await decide(
    'host1',
    '2026-12-01T10:00:02Z',
    'Verdict: host1 fences host2 on the LUN 36, because of a test.',
  );
  await decide('host2', '2026-12-01T10:00:04Z', 'Reset of this host: host1 has fenced it.');
  put('host1', 'var/log/daemon.log.1', '2026-12-01T11:00:01+01:00 host1 corosync[7]: Members left: 2');
  put(
    'host1',
    'var/log/daemon.log',
    '2026-12-01T10:00:05Z host1 dlm_controld[8]: agent args passwd=hunter2 password "a hunter2"\n2026-12-01T10:00:06Z host1 sshd[9]: not ours',
  );
  put('host2', 'var/log/daemon.log', '');
  put(
    'host2',
    'var/log/kern.log',
    '\0\0\x002026-12-01T10:00:03Z host2 kernel: sd 3:0:0:1: reservation conflict',
  );
  await using _ = await serveFakePool(join(folder, 'xapi'), ['host1', 'host2', 'host3'].map(fakeHost));
  const { stdout, stderr, exitCode } = await gfs2Sr(['diagnostics', '--pool'], environmentOf('host1'));
  const [start = '', timeLine = ''] = stdout.split('==== time line ====\n');
  expect(start).toMatch(
    /fences and resets ====\n.*host1 fences host2.*\n.* host2 DECISION: Reset of this host.*\n\n/,
  );
  expect(start).toMatch(/==== host3 ====\nnot available: host3: the host does not answer/);
  expect(timeLine.replaceAll(/^2026-12-01 10:00:0(\d) \S+/gm, '$1').split('\n')).toEqual([
    '1 corosync: Members left: 2',
    '2 DECISION: Verdict: host1 fences host2 on the LUN 36, because of a test.',
    '    a fact',
    '3 kernel: sd 3:0:0:1: reservation conflict',
    '4 DECISION: Reset of this host: host1 has fenced it.',
    '    a fact',
    '5 dlm_controld: agent args passwd=*** password ***',
    '',
  ]);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining('The report lacks host3')]);
});

it('keeps the latest decisions in bounded space, also after a torn line', async () => {
  const place = join(folder, 'bounded');
  await using record = new DecisionRecord(place);
  for (let count = 0; count < 200; count++) await record.add(account(`${count} ${'x'.repeat(8_000)}`));
  appendFileSync(join(place, 'decisions'), '\n{"at":1,"beg\0\0\0');
  await using restarted = new DecisionRecord(place);
  await restarted.add(account('200'));
  const numbers = record.read().map(({ began }) => Number.parseInt(began[0] ?? '', 10));
  expect(numbers.slice(-30)).toEqual(Array.from({ length: 30 }, (_, index) => 171 + index));
  expect(readdirSync(place).reduce((sum, name) => sum + statSync(join(place, name)).size, 0)).toBeLessThan(
    600_000,
  );
});

it('puts a line of December that is read in January into the last year', () => {
  expect(parseTime('Dec 31 23:59:00', new Date(2027, 0, 1))).toBe(new Date(2026, 11, 31, 23, 59).getTime());
});

it('names a clock that differs, and not a host that is slow', () => {
  expect(describeClock([1_000, 20_000], [0, 30_000])).toEqual([]);
  expect(describeClock([61_000, 62_000], [0, 3_000])).toEqual([expect.stringContaining('59 s ahead')]);
});
