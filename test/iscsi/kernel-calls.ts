/**
 * Logs a kernel in and out by our own functions, in a mount and a network namespace of its own: open-iscsi's
 * records are real there, and the kernel's sessions are folders of a fake /sys, for no test host has any. Reads
 * steps from its standard input; answers, for each, the sessions after it.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** What happens next. LUNs are named by their SCSI ids, and portals by their addresses. */
export type KernelStep =
  /** Someone logs in by hand. */
  | { readonly step: 'by-hand'; readonly addresses: readonly string[] }
  /** A call logs in for a LUN, and works with it. */
  | { readonly step: 'log-in'; readonly lun: string; readonly addresses: readonly string[] }
  /** That call takes its login back, for the LUN is one that this host had before. */
  | { readonly step: 'take-back'; readonly lun: string }
  /** A call for a LUN that fails behind its login. */
  | { readonly step: 'fail'; readonly lun: string; readonly addresses: readonly string[] }
  /** A LUN is let go of. */
  | { readonly step: 'release'; readonly lun: string }
  /** Someone builds something on other disks of the sessions that are there, or removes it. */
  | { readonly step: 'use' | 'end-use' }
  /** The host gets sm. */
  | { readonly step: 'install-sm' }
  /** sm plugs or unplugs its SR on the same target, or discovers the target. */
  | { readonly step: 'sm'; readonly call: 'sr_attach' | 'sr_detach' | 'sr_probe' }
  /** A LUN is released while sm has found a session, but has not yet counted its SR. */
  | { readonly step: 'release-during-plug'; readonly lun: string }
  /** The sessions of a LUN wait for ever, as those of a mounted SR without multipath. */
  | { readonly step: 'mount' }
  /** sm's counts are as a released version has left them, and the upgrade runs. */
  | { readonly step: 'upgrade'; readonly lun: string };

/** A session after a step. */
export interface SeenSession {
  readonly address: string;
  readonly recoveryTimeout: number;
  /** The scan that was asked for in sysfs. */
  readonly scanned: string;
  /** Of its record. */
  readonly fields: Readonly<Record<string, string>>;
}

const iqn = 'iqn.2026-11.org.example:shared';
const sys = process.env.GFS2_SR_SYS_DIR ?? '';
const folder = process.env.GFS2_SR_RUN_DIR ?? '';

/** `iscsiadm` for sessions that are folders; the portal 10.0.0.66 loses each at once. */
const iscsiadm = `#!/bin/sh
sessions=${sys}/class/iscsi_session
connections=${sys}/class/iscsi_connection
case "$*" in
*--login*)
  address=\${6%%:*}
  id=1
  until mkdir "${folder}/session$id" 2>/dev/null; do id=$((id + 1)); done
  disk="target$id:0:0/$id:0:0:9/block/sd$id"
  mkdir -p "$sessions/session$id/device/$disk" "$connections/connection$id:0" "${sys}/block/sd$id/holders"
  echo "$address" >"$connections/connection$id:0/persistent_address"
  echo 120 >"$sessions/session$id/recovery_tmo"
  mkdir -p "${sys}/class/scsi_host/session$id"
  echo 3260 >"$connections/connection$id:0/persistent_port"
  case $address in 10.0.0.66) echo FAILED ;; *) echo LOGGED_IN ;; esac >"$sessions/session$id/state"
  echo "$4" >"$sessions/session$id/targetname"
  ;;
'-m session -r '*' -u')
  rm -r "$sessions/session$4" "$connections/connection$4:0"
  ;;
*)
  exec /usr/sbin/iscsiadm "$@"
  ;;
esac
`;

mkdirSync(join(sys, 'class/iscsi_transport/tcp'), { recursive: true });
mkdirSync(join(folder, 'bin'), { recursive: true });
writeFileSync(join(folder, 'bin/iscsiadm'), iscsiadm, { mode: 0o755 });
process.env.PATH = `${join(folder, 'bin')}:${process.env.PATH}`;
// Where iscsid listens.
const daemon = createServer().listen('\0ISCSIADM_ABSTRACT_NAMESPACE');
// Two portals accept connections, because a slow login to a portal that does not is given up.
execFileSync('ip', ['-batch', '-'], {
  input: 'link set lo up\naddress add 10.0.0.1/32 dev lo\naddress add 10.0.0.2/32 dev lo\n',
});
const portals = createServer((socket) => socket.destroy()).listen(3260);

const { listSessions, logIn, logOut, release, shareSessions } = await import('../../scsi/sessions/index.ts');
const { findRecord } = await import('../../scsi/sessions/database.ts');
const { connectBySessions } = await import('../../volume/providers/iscsi/connection.ts');
const { connectLun } = await import('../../volume/providers/lun/connect.ts');

const target = (addresses: readonly string[]) => ({
  iqn,
  portals: addresses.map((address) => ({ address, port: 3260, tpgt: 1 })),
});
const logins = new Map<string, Awaited<ReturnType<typeof logIn>>>();

const driver = join(process.env.GFS2_SR_SM_DIR ?? '', 'LVMoISCSISR');

/** Runs a call of sm. A plug waits for `meanwhile` after it has looked for a session. */
async function callSm(call: string, meanwhile?: () => Promise<unknown>): Promise<void> {
  const program = existsSync(driver) ? driver : join(import.meta.dirname, 'fake-sm.sh');
  const request = `<methodName>${call}</methodName><value>${iqn}</value>`;
  const sm = spawn(program, [request], { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(sm, 'exit');
  if (meanwhile !== undefined) await once(sm.stdout, 'data').then(meanwhile);
  sm.stdin.end();
  if ((await ended)[0] !== 0) throw new Error(`${call} of sm has failed`);
}

async function run(step: KernelStep): Promise<void> {
  switch (step.step) {
    case 'by-hand':
      for (const address of step.addresses) {
        const record = ['-m', 'node', '-T', iqn, '-p', `${address}:3260,1`];
        execFileSync('iscsiadm', [...record, '-o', 'new'], { stdio: 'ignore' });
        execFileSync('iscsiadm', [...record, '--login'], { stdio: 'ignore' });
      }
      return;
    case 'log-in':
      logins.set(step.lun, await logIn(target(step.addresses), step.lun));
      return;
    case 'take-back':
      await logOut(logins.get(step.lun)?.made ?? [], step.lun);
      return;
    case 'fail': {
      const use = {
        uuid: crypto.randomUUID(),
        purpose: 'create',
        scsiId: step.lun,
        lockTable: 'a:b',
      } as const;
      const targets = [target(step.addresses)];
      const seen = {
        reach: { targets },
        prepare: (isFirst: boolean) => connectBySessions(targets, step.lun, isFirst),
      };
      const failing = connectLun(seen, use, (reached) => {
        if (reached === 'logged-in') throw new Error('half-way');
      });
      await failing.then(
        () => Promise.reject(new Error('the call did not fail')),
        () => {},
      );
      return;
    }
    case 'release':
      await release([iqn], step.lun);
      return;
    case 'install-sm':
      mkdirSync(join(driver, '..'));
      copyFileSync(join(import.meta.dirname, 'fake-sm.sh'), driver);
      return;
    case 'sm':
      return await callSm(step.call);
    case 'release-during-plug': {
      let released = Promise.resolve();
      await callSm('sr_attach', () => {
        released = release([iqn], step.lun);
        return Promise.race([released, sleep(1_000)]);
      });
      return await released;
    }
    case 'mount':
      for (const { id } of listSessions())
        writeFileSync(join(sys, `class/iscsi_session/session${id}/recovery_tmo`), 'off');
      return;
    case 'upgrade':
      rmSync(process.env.GFS2_SR_SM_REFERENCES_DIR ?? '', { recursive: true });
      return await shareSessions(step.lun);
    case 'use':
      for (const { id } of listSessions()) mkdirSync(join(sys, `block/sd${id}/holders/dm-7`));
      mkdirSync(join(sys, 'block/dm-7/dm'), { recursive: true });
      writeFileSync(join(sys, 'block/dm-7/dm/name'), 'group-volume\n');
      return;
    case 'end-use':
      for (const { id } of listSessions())
        rmSync(join(sys, `block/sd${id}/holders/dm-7`), { recursive: true });
  }
}

const steps = JSON.parse(readFileSync(0, 'utf8')) as readonly KernelStep[];
const seen: SeenSession[][] = [];
for (const step of steps) {
  await run(step);
  seen.push(
    listSessions(iqn).map((session) => {
      const file = findRecord(iqn, session)?.file;
      const lines = file === undefined ? [] : readFileSync(file, 'utf8').split('\n');
      const scan = join(sys, `class/scsi_host/session${session.id}/scan`);
      const scanned = existsSync(scan) ? readFileSync(scan, 'utf8') : '';
      return { ...session, scanned, fields: Object.fromEntries(lines.map((line) => line.split(' = '))) };
    }),
  );
}
daemon.close();
portals.close();
process.stdout.write(JSON.stringify(seen));
