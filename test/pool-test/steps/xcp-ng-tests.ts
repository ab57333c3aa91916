/** XCP-ng's own tests of a shared iSCSI SR, on an SR of our type. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdtempDisposableSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runOnHost } from '../../../vagrant/lib/host-command.ts';
import { logFile } from '../logs.ts';
import { prefix } from '../names.ts';
import type { Stage } from '../stage.ts';
import type { Step } from '../step.ts';
import { requireEmpty } from './install.ts';

/** The suite has one folder for each type of SR. This type is nearest to ours. */
const folder = 'tests/storage/lvmoiscsi';

/** The folder's other tests repeat quicktest, need a spare disk or a second pool, or expect sm (../README.md). */
const parts = {
  'xt-disks': [
    'test_create_and_destroy_sr',
    'test_start_and_shutdown_VM',
    'test_snapshot',
    'test_full_vdi_write',
    'test_xva_export_import',
    'test_vdi_export_import',
  ],
  'xt-hosts': ['test_reboot', 'test_live_intrapool_shared_migration'],
} as const;

/** Begins the names of the suite's VMs and SRs, after the prefix. */
const word = 'xcp-ng-tests';

/** Seconds. */
const limit = 14_400;

/** Changes a copy of the suite, so that it makes an SR of our type on the second LUN. */
function adapt(copy: string, { options }: Stage, otherSr: string): void {
  for (const file of globSync(join(copy, folder, '**/*.py')))
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll("sr_create('lvmoiscsi'", "sr_create('gfs2'"));
  const settings = {
    LVMOISCSI_DEVICE_CONFIG: { ips: options.portals, iqns: options.target, ScsiId: options.secondLun },
    DEFAULT_SR: otherSr,
    OBJECTS_NAME_PREFIX: `${prefix} ${word}`,
  };
  for (const [name, value] of Object.entries(settings))
    appendFileSync(join(copy, 'data.py'), `\n${name} = ${JSON.stringify(value)}\n`);
}

async function runSuite(stage: Stage, name: string, tests: readonly string[]): Promise<string> {
  const { pool, options } = stage;
  const sr = await stage.sr();
  // One test reboots a host, and does not stop its VMs first.
  await stage.removeGuests();
  await stage.removeSrs(word);
  await requireEmpty(stage, options.secondLun ?? '');
  using copy = mkdtempDisposableSync(join(tmpdir(), 'xcp-ng-tests-'));
  cpSync(options.xcpNgTests ?? '', copy.path, { recursive: true, dereference: true });
  adapt(copy.path, stage, sr);
  const { uuid } = await pool.coordinator();
  const address = await pool.xe('host-param-get', { uuid, 'param-name': 'address' });
  const log = logFile(name);
  writeFileSync(log, '');
  const { stdout, stderr, exitCode } = await runOnHost(
    undefined,
    'pytest',
    [
      folder,
      `--hosts=${address}`,
      '--image-format=qcow2',
      '--color=no',
      '--maxfail=0',
      '-rA',
      '-k',
      tests.join(' or '),
    ],
    {
      directory: copy.path,
      timeout: limit * 1000,
      signal: pool.signal,
      onLine: (line) => appendFileSync(log, `${line}\n`),
    },
  );
  appendFileSync(log, stderr);
  const found = (result: string): readonly string[] =>
    [...stdout.matchAll(new RegExp(`^(?:${result}) tests/\\S*::(\\S+)`, 'gm'))].map(([, test = '']) => test);
  const passed = found('PASSED');
  const ran = found('PASSED|FAILED|ERROR');
  const missing = tests.filter((test) => !ran.some((each) => each.startsWith(test)));
  const failed = [...found('FAILED|ERROR'), ...missing];
  assert.ok(
    exitCode === 0 && failed.length === 0,
    `${passed.length} pass. See ${log} for: ${failed.join('; ') || 'the end of pytest'}`,
  );
  return `${passed.length} pass`;
}

export const xcpNgTests: readonly Step[] = Object.entries(parts).map(([name, tests]) => ({
  name,
  title: `xcp-ng-tests, ${tests.map((test) => test.replace('test_', '')).join(', ')}`,
  lacks: ({ xcpNgTests, secondLun }, hosts) =>
    xcpNgTests === undefined || secondLun === undefined || hosts < 2
      ? 'needs XCP_NG_TESTS, SECOND_LUN and two hosts'
      : undefined,
  run: (stage) => runSuite(stage, name, tests),
}));
