/** An LVMoISCSI SR of sm has another LUN of the same target. */
import { strict as assert } from 'node:assert';
import { type LunName, portals, scsiId, targets } from '../../lab/target.ts';
import { tool } from '../../lab/tool.ts';
import type { Stage } from '../scenario.ts';
import { readDigest, writeData } from '../support/data.ts';
import type { Host } from '../support/host.ts';
import { activate, attachSr, detachSr, type Sr } from '../support/sr.ts';
import { createVolume } from '../support/temporary-sr.ts';
import { forgetRecords } from '../support/traces.ts';

const lun: LunName = { target: 'pool', number: 2 };
const folderOfSm = '/opt/xensource/sm';
const [{ address }] = portals.pool;

/** The SR is attached nowhere. */
export async function shareTarget({ host, step, target }: Stage, sr: Sr): Promise<void> {
  const dom0 = host(1);
  const place = [address, targets.pool, scsiId(await target.lun(lun))];
  const ofSm = crypto.randomUUID();
  const plug = (): Promise<string> => sm(dom0, 'plug', ofSm, ...place);
  const unplug = (): Promise<string> => sm(dom0, 'unplug', ofSm, targets.pool);
  const expectNoSessions = async (): Promise<void> =>
    assert.deepEqual(await dom0.sessions(), [], 'sessions are left after both SRs are unplugged');

  // By this folder, the plugin knows that the host has sm. The other scenarios have hosts without sm.
  await dom0.exec(['mkdir', '-p', folderOfSm]);
  try {
    await step('sm plugs first, and unplugs, discovers and probes beside a running disk', async () => {
      await plug();
      await attachSr([dom0], sr);
      const sessions = await dom0.sessions();
      const disk = await activate(dom0, await createVolume(dom0, sr, 'beside sm', 16));
      try {
        const { mebibytes, sha256 } = await writeData(dom0, disk.device, 1);
        await unplug();
        await sm(dom0, 'discover', address);
        await sm(dom0, 'probe', ...place);
        assert.deepEqual(await dom0.sessions(), sessions, 'the SR has lost a session');
        assert.equal(await readDigest(dom0, disk.device, mebibytes), sha256);
      } finally {
        await disk.deactivate();
      }
      await detachSr([dom0], sr);
      await expectNoSessions();
      return `the SR keeps its ${sessions.length} sessions and its data; the detach ends all sessions`;
    });

    await step('sm discovers and plugs second, and unplugs last', async () => {
      await forgetRecords([dom0]);
      await attachSr([dom0], sr);
      await sm(dom0, 'discover', address);
      const device = await plug();
      const { mebibytes, sha256 } = await writeData(dom0, device, 1);
      await detachSr([dom0], sr);
      assert.equal(await readDigest(dom0, device, mebibytes), sha256);
      await unplug();
      await expectNoSessions();
      return "sm's LUN works after the detach; its unplug ends all sessions";
    });
  } finally {
    await detachSr([dom0], sr);
    await unplug();
    await dom0.exec(['rmdir', folderOfSm]);
    await forgetRecords([dom0]);
    await target.erase(lun);
  }
}

async function sm(dom0: Host, ...words: readonly string[]): Promise<string> {
  return (await dom0.exec([tool('fake-sm-iscsi'), ...words], { timeout: 300_000 })).stdout.trim();
}
