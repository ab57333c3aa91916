/** The storage suites of xapi's own quicktest, one step each. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { logFile } from '../logs.ts';
import { testsWith } from '../quicktest-output.ts';
import type { Stage } from '../stage.ts';
import type { Step } from '../step.ts';

const suites = {
  'qt-sr': 'SR tests',
  'qt-vdi': 'Quicktest_vdi',
  'qt-cbt': 'cbt',
  'qt-async': 'Quicktest_async_calls',
  'qt-export': 'Quicktest_vm_import_export',
  'qt-snapshot': 'Quicktest_vm_snapshot',
  'qt-static': 'Quicktest_static_vdis',
  'qt-size': 'Quicktest_max_vdi_size',
  'qt-data': 'Quicktest_vdi_ops_data_integrity',
} as const;

/** Tests that fail for a cause in xapi. ../README.md names each cause. */
const failsInXapi = /vdi_data_destroy_test|delta export\/import to\/from VHD/;

/** Seconds. One suite copies several GiB. */
const limit = 7200;

async function unplugMembers({ pool }: Stage, sr: string): Promise<void> {
  for (const host of pool.hosts.filter((each) => each !== pool.entry)) {
    const filter = { 'sr-uuid': sr, 'host-uuid': host.uuid, 'currently-attached': 'true' };
    for (const uuid of await pool.uuids('pbd', filter)) await pool.xe('pbd-unplug', { uuid });
  }
}

export const quicktest: readonly Step[] = Object.entries(suites).map(([name, suite]) => ({
  name,
  title: `quicktest, ${suite}`,
  async run(stage) {
    const sr = await stage.sr();
    // Some tests unplug the SR.
    await stage.removeGuests();
    // One test reads a disk's size from /sys of its own host, also if it has plugged the disk into another host.
    if (name === 'qt-vdi') await unplugMembers(stage, sr);
    const script =
      'ALCOTEST_COLUMNS=400 /opt/xensource/debug/quicktest -nocolour -sr "$1" -run-only "$2" 2>&1 || true';
    const output = await stage.pool.entry.run(['sh', '-c', script, 'sh', sr, suite], limit);
    writeFileSync(logFile(name), output);
    await stage.plug(sr);
    const [passed, failed] = [testsWith('OK', output), testsWith('FAIL', output)];
    assert.match(output, / tests? run\./, `quicktest did not finish: ${output.slice(-500)}`);
    const unexpected = failed.filter((test) => !failsInXapi.test(test));
    assert.ok(
      unexpected.length === 0,
      `${passed.length} pass. See ${logFile(name)} for: ${unexpected.join('; ')}`,
    );
    assert.ok(passed.length > 0, 'No test has passed.');
    return `${passed.length} pass, ${failed.length} fail in xapi`;
  },
}));
