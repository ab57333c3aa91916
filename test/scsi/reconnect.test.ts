/** The check `reconnect` of `gfs2-sr pool validate`, with a real tgtd. In the lab's scenario validate, the kernel's target passes it. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { startTgtd } from '../../native/test/tgtd.ts';

it('finds that tgt loses the path of a registration, and the clean-up removes that key', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'reconnect-'));
  const nameFile = join(folder.path, 'initiatorname.iscsi');
  writeFileSync(nameFile, 'InitiatorName=iqn.2026-01.test:a\n');
  vi.stubEnv('GFS2_SR_INITIATOR_NAME_FILE', nameFile);
  const { outlivesReconnect } = await import('../../cli/validate/reconnect.ts');
  const { askKeys } = await import('../../cluster/reservations/commands.ts');
  const { leaveLun } = await import('../../cluster/reservations/index.ts');
  const { iscsiTransport } = await import('../../volume/providers/iscsi/transport.ts');
  const { SessionPath, sharedTarget } = await import('../cluster/lun-hosts.ts');
  await using tgtd = await startTgtd();
  await tgtd.addLun(await tgtd.addTarget(sharedTarget), { lun: 1, size: 4 << 20 });
  await using other = await SessionPath.open(tgtd.portal, 'a');
  const seen = await iscsiTransport.inspect({
    ips: `${tgtd.portal.host}:${tgtd.portal.port}`,
    iqns: sharedTarget,
    ScsiId: '360000000000000000e00000000010001',
  });
  const key = '6732aaaaaaaa0001';

  expect(await outlivesReconnect(seen, key)).toBe(false);
  expect(await askKeys(other)).toEqual([key]);
  await leaveLun([other], key);
  expect(await askKeys(other)).toEqual([]);
});
