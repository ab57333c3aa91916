/** Messages name the log that the host has, and a failed unit quotes its lines. */
import { appendFileSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { followLog, logOf } from '../../src/systemd/logs.ts';
import { startUnit } from '../../src/systemd/units.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { startFakeSystemd } from '../support/fake-systemd.ts';

const log = '/var/log/daemon.log';
let root: string;

function append(file: string, ...lines: readonly string[]): void {
  mkdirSync(dirname(join(root, file)), { recursive: true });
  appendFileSync(join(root, file), `${lines.join('\n')}\n`);
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'logs-'));
  vi.stubEnv('GFS2_SR_LOG_ROOT', root);
  append('/etc/systemd/journald.conf', '[Journal]', 'Storage=none');
  append(log, 'Dec  5 09:00:00 host1 dlm_controld[7]: an earlier failure');
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

it('a unit that fails quotes its own new lines, without secrets', async () => {
  await using systemd = await startFakeSystemd({ jobs: 'failed' });
  vi.stubEnv('DBUS_SYSTEM_BUS_ADDRESS', systemd.address);
  const start = startUnit('dlm.service');
  append(
    log,
    "Dec  6 10:00:00 host1 modprobe: version `GLIBC_2.34' not found",
    'Dec  6 10:00:00 host1 xenopsd[9]: dlm.service is not its business',
    '2026-12-06T10:00:00.1+00:00 host1 dlm_controld[8]: bad line password=S3cret',
    'Dec  6 10:00:00 host1 systemd[1]: other.service failed.',
    'Dec  6 10:00:00 host1 systemd[1]: dlm.service failed.',
  );
  await expect(start).rejects.toHaveProperty(
    'message',
    'dlm.service could not be started: its job ended as failed, and it is failed; see the lines of dlm_controld in /var/log/daemon.log. ' +
      `Its log says: "modprobe: version \`GLIBC_2.34' not found", "dlm_controld[8]: bad line password=***", "systemd[1]: dlm.service failed.".`,
  );
});

it('the quote has the last lines of a long log, also after a rotation', async () => {
  const quote = followLog('corosync.service');
  renameSync(join(root, log), join(root, `${log}.1`));
  const lines = Array.from({ length: 50_000 }, (_, number) => `corosync[8]: line ${number}`);
  append(log, ...[...lines, 'systemd: corosync.service failed.'].map((line) => `Dec  6 10:00:00 h ${line}`));
  expect((await quote()).match(/line \d+|failed/g)).toEqual([
    ...[49_995, 49_996, 49_997, 49_998, 49_999].map((number) => `line ${number}`),
    'failed',
  ]);
});

it('the place follows the settings of journald, and the files of syslog', () => {
  rmSync(join(root, log));
  expect(logOf('corosync')).toContain('this host stores no logs');
  append('/var/log/messages', '');
  expect(logOf('corosync', 'dlm')).toBe('the lines of corosync and dlm_controld in /var/log/messages');
  append('/usr/lib/systemd/journald.conf.d/50.conf', '[Journal]', ' Storage = volatile', '#Storage=none');
  expect(logOf('corosync', 'dlm')).toBe('journalctl -u corosync -u dlm');
  append('/etc/systemd/journald.conf.d/50.conf', '# This hides the file of the same name.');
  expect(logOf('corosync')).toContain('/var/log/messages');
});

it('diagnostics name the place', async () => {
  expect((await gfs2Sr(['diagnostics'], { GFS2_SR_LOG_ROOT: root })).stdout).toContain(
    `== logs ==\nin ${log}`,
  );
});

it('no other module names a place of logs', () => {
  const cwd = join(import.meta.dirname, '../..');
  const naming = globSync('{src,scsi,formats,volume,datapath,cluster,cli,plugins}/**/*.ts', { cwd })
    .filter((file) => !file.endsWith('.test.ts'))
    .filter((file) => /journalctl|daemon\.log/.test(readFileSync(join(cwd, file), 'utf8')));
  expect(naming).toEqual(['src/systemd/logs.ts']);
});
