import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { KernelStep, SeenSession } from './kernel-calls.ts';

/** Over which addresses the kernel has sessions after each step. */
function sessionsAfter(steps: readonly KernelStep[]): readonly (readonly string[])[] {
  return seenAfter(steps).map((sessions) => sessions.map(({ address }) => address));
}

function seenAfter(steps: readonly KernelStep[]): readonly (readonly SeenSession[])[] {
  const folder = mkdtempSync(join(tmpdir(), 'logout-'));
  try {
    mkdirSync(join(folder, 'iscsi'));
    writeFileSync(join(folder, 'iscsi/iscsid.conf'), 'iscsid.safe_logout = Yes\n');
    const nameFile = join(folder, 'iscsi/initiatorname.iscsi');
    writeFileSync(nameFile, 'InitiatorName=iqn.2026-11.org.example:host-1\n');
    const script = 'mount --bind "$1" /etc/iscsi && exec "$2" "$3"';
    const program = join(import.meta.dirname, 'kernel-calls.ts');
    const answer = execFileSync(
      'unshare',
      ['-m', '-n', 'sh', '-c', script, 'sh', join(folder, 'iscsi'), process.execPath, program],
      {
        encoding: 'utf8',
        input: JSON.stringify(steps),
        env: {
          ...process.env,
          GFS2_SR_RUN_DIR: join(folder, 'run'),
          GFS2_SR_SYS_DIR: join(folder, 'sys'),
          GFS2_SR_SM_DIR: join(folder, 'sm'),
          GFS2_SR_SM_REFERENCES_DIR: join(folder, 'sr-ref'),
          GFS2_SR_SM_LOCKS_DIR: join(folder, 'locks'),
          GFS2_SR_INITIATOR_NAME_FILE: nameFile,
        },
      },
    );
    return JSON.parse(answer) as readonly (readonly SeenSession[])[];
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const [a, b] = ['10.0.0.1', '10.0.0.2'] as const;

it('ends what a call has made that fails half-way, and nothing that someone made by hand', () => {
  expect(
    sessionsAfter([
      { step: 'by-hand', addresses: [a] },
      { step: 'fail', lun: 'first', addresses: [a, b] },
    ]),
  ).toEqual([[a], [a]]);
});

it('leaves a session that an earlier call has made and had to leave', () => {
  expect(
    sessionsAfter([
      { step: 'log-in', lun: 'first', addresses: [a] },
      { step: 'use' },
      { step: 'release', lun: 'first' },
      { step: 'end-use' },
      { step: 'fail', lun: 'second', addresses: [a, b] },
    ]),
  ).toEqual([[a], [a], [a], [a], [a]]);
});

it('leaves a session that another call has come to need meanwhile, until that one has let go of it', () => {
  expect(
    sessionsAfter([
      { step: 'log-in', lun: 'first', addresses: [a] },
      { step: 'log-in', lun: 'second', addresses: [a] },
      { step: 'take-back', lun: 'first' },
      { step: 'release', lun: 'first' },
      { step: 'release', lun: 'second' },
    ]),
  ).toEqual([[a], [a], [a], [a], []]);
});

it('leaves no session behind that was lost during the login', () => {
  expect(
    sessionsAfter([
      { step: 'fail', lun: 'first', addresses: ['10.0.0.66'] },
      { step: 'fail', lun: 'first', addresses: [a] },
    ]),
  ).toEqual([[], []]);
});

describe('beside an SR of sm on the same target', () => {
  const install = { step: 'install-sm' } as const;
  const plug = { step: 'sm', call: 'sr_attach' } as const;
  const unplug = { step: 'sm', call: 'sr_detach' } as const;
  const discover = { step: 'sm', call: 'sr_probe' } as const;
  const attach = { step: 'log-in', lun: 'ours', addresses: [a, b] } as const;
  const detach = { step: 'release', lun: 'ours' } as const;
  const timeout = 'node.session.timeo.replacement_timeout';

  it.each([
    ['sm comes first and goes first', [plug, attach, unplug, detach]],
    ['sm comes first and goes last', [plug, attach, detach, unplug]],
    ['sm comes last and goes first', [attach, plug, unplug, detach]],
    ['sm comes last and goes last', [attach, plug, detach, unplug]],
  ])('sessions end with the last SR, if %s', (_, steps) => {
    const seen = sessionsAfter([install, ...steps]).map((addresses) => addresses.toSorted());
    expect(seen.slice(2)).toEqual([[a, b], [a, b], []]);
  });

  it('sessions end after a discovery has replaced their records, also on a host without sm', () => {
    expect(sessionsAfter([attach, discover, detach]).at(-1)).toEqual([]);
  });

  it('sessions stay for sm after one of two LUNs has gone, and after a failed call', () => {
    const other = { step: 'log-in', lun: 'other', addresses: [a] } as const;
    const fail = { step: 'fail', lun: 'third', addresses: [a] } as const;
    const last = { step: 'release', lun: 'other' } as const;
    const seen = sessionsAfter([install, plug, fail, other, attach, detach, unplug, last]);
    expect(seen.slice(1)).toEqual([[a], [a], [a], [a, b], [a, b], [a, b], []]);
  });

  it('a detach does not end the session that a running plug of sm has found', () => {
    const seen = sessionsAfter([install, attach, { step: 'release-during-plug', lun: 'ours' }, unplug]);
    expect(seen.slice(2).map(({ length }) => length)).toEqual([2, 0]);
  });

  it('sm finds its LUN in our sessions, and gets its own timeout back', () => {
    const [, attached, , , left] = seenAfter([install, attach, { step: 'mount' }, plug, detach]);
    const fit = { fields: { 'node.session.scan': 'auto', 'node.startup': 'manual', [timeout]: '120' } };
    expect(attached).toMatchObject([fit, fit]);
    expect(left?.map(({ recoveryTimeout }) => recoveryTimeout)).toEqual([144, 144]);
  });

  it('an upgrade makes the sessions of a released version fit for sm', () => {
    const upgrade = { step: 'upgrade', lun: 'ours' } as const;
    const seen = seenAfter([attach, { step: 'mount' }, install, upgrade, plug, unplug, detach]);
    const before = { scanned: '', fields: { 'node.session.scan': 'manual', [timeout]: '-1' } };
    const after = { scanned: '- - -', recoveryTimeout: -1, fields: { [timeout]: '120' } };
    expect(seen[2]).toMatchObject([before, before]);
    expect(seen.slice(5)).toMatchObject([[after, after], []]);
  });
});
