/** SR.probe with names that the standards forbid, and with the keys of other drivers. */
import { afterAll, expect, it } from 'vitest';
import { startTgtd } from '../../native/test/tgtd.ts';
import { startFakeArray } from './fake-array.ts';
import { ProbeHost } from './probe-host.ts';

const host = new ProbeHost();
afterAll(() => host[Symbol.dispose]());

it('takes the keys of sm, and names a likely mistake if the array refuses a value', async ({
  onTestFinished,
}) => {
  const tgtd = await startTgtd();
  onTestFinished(() => tgtd.stop());
  const targetIQN = 'iqn.2026-11.org.example:a';
  await tgtd.addLun(await tgtd.addTarget(targetIQN), { lun: 1, size: 528 << 20 });
  const ofSm = {
    target: `127.0.0.1:${tgtd.port}`,
    port: '',
    SCSIid: '',
    LUNid: '1',
    multiSession: '',
    localIQN: 'iqn.x',
  };
  expect(await host.probe({ ...ofSm, targetIQN })).toMatchObject([
    { complete: true, configuration: { targetIQN } },
  ]);
  const pasted = await host.failure({ ...ofSm, targetIQN: 'iqn.2026–11.org.example:a' });
  expect(pasted.params[1]).toContain('name 1 of iqns has "–" (U+2013) at position 9');
  const mistyped = await host.failure({ ...ofSm, targetIQN, SCSIid: `36O${'0'.repeat(30)}` });
  expect(mistyped.params[1]).toContain('ScsiId has "O" at position 3');
});

it('finds a LUN that reports its id in capitals, on a target with a forbidden name', async () => {
  const digits = '600A098038303053453F463045727A31';
  await using array = await startFakeArray({
    targets: (portal) => `TargetName=iqn.x:{y}%*;z\nTargetAddress=${portal},1`,
    luns: { '0001000000000000': { identification: Buffer.from([2, 3, 0, 32, ...Buffer.from(digits)]) } },
  });
  const ScsiId = `3${digits}`;
  expect(await host.probe({ ips: `127.0.0.1:${array.port}`, iqns: 'iqn.x:{y}%*;z', ScsiId })).toMatchObject([
    { complete: true, configuration: { ScsiId } },
  ]);
});
