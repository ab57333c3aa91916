import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { long } from '../../test/support/long.ts';
import { discoverTargets, login, ScsiError, type Session } from '../lib/index.ts';
import { startTgtd, type Tgtd } from './tgtd.ts';

const INITIATOR = 'iqn.2026-01.test.host:initiator';
const TARGET = 'iqn.2026-01.test.array:units';
const MiB = 1024 * 1024;

let tgtd: Tgtd;
let session: Session;

beforeAll(async () => {
  tgtd = await startTgtd();
  const tid = await tgtd.addTarget(TARGET);
  await tgtd.addLun(tid, { lun: 20, size: 64 * MiB, vendor: 'ACME', product: 'Twenty' });
  await tgtd.addLun(tid, { lun: 40, size: 64 * MiB, blockSize: 4096 });
  await tgtd.addLun(tid, { lun: 60, size: 16 * MiB, readOnly: true });
  await tgtd.addLun(tid, { lun: 255, size: 16 * MiB, scsiId: 'SAME', serial: 'SAME' });
  await tgtd.addLun(tid, { lun: 256, size: 16 * MiB, scsiId: 'SAME', serial: 'SAME' });
  await tgtd.addLun(tid, { lun: 300, size: 32 * MiB });
  await tgtd.addLun(tid, { lun: 16383, size: 24 * MiB });
  session = await login({ portal: tgtd.portal, initiatorName: INITIATOR, target: TARGET });
});

afterAll(async () => {
  await session?.close();
  await tgtd?.stop();
});

describe('discovery', () => {
  test('names each target with its portal', async () => {
    expect(await discoverTargets({ portal: tgtd.portal, initiatorName: INITIATOR })).toEqual([
      { name: TARGET, portals: [{ ...tgtd.portal, tpgt: 1, linkLocal: false }] },
    ]);
  });

  test('without targets is an empty list', async () => {
    // tgtd hangs up on everybody while it has none at all; this one is not for us.
    await using empty = await startTgtd();
    await empty.control('--op', 'new', '--mode', 'target', '--tid', '1', '-T', TARGET);
    expect(await discoverTargets({ portal: empty.portal, initiatorName: INITIATOR })).toEqual([]);
  });

  test('lists more targets than fit into one answer', long, async () => {
    await using many = await startTgtd();
    const names = Array.from(
      { length: 150 },
      (_, i) => `iqn.2026-01.test.array:${'long-name-'.repeat(12)}${i}`,
    );
    for (const name of names) await many.addTarget(name);
    const found = await discoverTargets({ portal: many.portal, initiatorName: INITIATOR });
    expect(found.map(({ name }) => name).sort()).toEqual(names.sort());
  });

  test('over IPv6', async () => {
    await using tgtd6 = await startTgtd('::1');
    await tgtd6.addTarget('iqn.2026-01.test.array:six');
    const found = await discoverTargets({ portal: tgtd6.portal, initiatorName: INITIATOR });
    expect(found).toEqual([
      {
        name: 'iqn.2026-01.test.array:six',
        portals: [{ host: '::1', port: tgtd6.port, tpgt: 1, linkLocal: false }],
      },
    ]);
  });

  test('of a portal by name, whichever of its addresses answers', async () => {
    const portal = { host: 'localhost', port: tgtd.port };
    expect(await discoverTargets({ portal, initiatorName: INITIATOR })).toHaveLength(1);
  });
});

describe('units', () => {
  test('are all listed, in whatever form of address', async () => {
    const found = await session.reportLuns();
    expect(found.map(({ lun }) => lun)).toEqual([0, 20, 40, 60, 255, 256, 300, 16383]);
    expect(found.find(({ lun }) => lun === 300)).toEqual({
      lun: 300,
      raw: '412c000000000000',
      addressing: 'flat',
    });
  });

  test.each([
    [20, 64 * MiB, 512],
    [40, 64 * MiB, 4096],
    [255, 16 * MiB, 512],
    [256, 16 * MiB, 512],
    [300, 32 * MiB, 512],
    [16383, 24 * MiB, 512],
  ])('LUN %d has its own size', async (lun, size, blockSize) => {
    await session.testUnitReady(lun);
    const capacity = await session.readCapacity(lun);
    expect(capacity).toMatchObject({ bytes: BigInt(size), blockSize, blocks: BigInt(size / blockSize) });
    expect(await session.inquiry(lun)).toMatchObject({ peripheralQualifier: 0, deviceType: 0 });
  });

  test('say who they are', async () => {
    expect(await session.inquiry(20)).toMatchObject({ vendor: 'ACME', product: 'Twenty' });
    expect(await session.inquiry(0)).toMatchObject({ deviceType: 0x0c });
    expect(await session.supportedPages(20)).toContain(0x83);
    expect(await session.unitSerialNumber(255)).toBe('SAME');
  });

  test('two of one SCSI id show the same designators', async () => {
    const [a, b] = [await session.designators(255), await session.designators(256)];
    const t10 = (list: typeof a) => list.find(({ type }) => type === 1);
    expect(t10(a)).toEqual(t10(b));
    expect(Buffer.from(t10(a)?.bytes ?? []).toString('latin1')).toContain('SAME');
    expect(t10(await session.designators(20))).not.toEqual(t10(a));
  });

  test('tell a write-protected one from the others', async () => {
    expect(await session.isWriteProtected(20)).toBe(false);
    expect(await session.isWriteProtected(60)).toBe(true);
    await expect(session.write(60, 0n, new Uint8Array(512), 512)).rejects.toThrow(
      /Data Protect|Write protected/,
    );
  });

  test.each([
    [20, 512],
    [40, 4096],
    [300, 512],
  ])('LUN %d gives back what was written', async (lun, blockSize) => {
    const data = Uint8Array.from({ length: 256 * 4096 }, (_, i) => (i * 31 + (i >> 12) + lun) & 255);
    await session.write(lun, 3n, data, blockSize);
    const read = await session.read(lun, 3n, data.length / blockSize, blockSize);
    expect(Buffer.compare(read, data)).toBe(0);
    expect((await session.read(lun, 0n, 3, blockSize)).every((byte) => byte === 0)).toBe(true);
  });

  test('answer many commands at once, each with its own data', async () => {
    const blocks = Array.from({ length: 400 }, (_, i) => i);
    await Promise.all(
      blocks.map((i) => session.write(20, BigInt(4096 + i), new Uint8Array(512).fill(i & 255), 512)),
    );
    const all = await Promise.all(blocks.map((i) => session.read(20, BigInt(4096 + i), 1, 512)));
    for (const [i, data] of all.entries()) expect(data.every((byte) => byte === (i & 255))).toBe(true);
  });

  test('refuse in words', async () => {
    const beyond = session.read(20, 1n << 40n, 1, 512);
    await expect(beyond).rejects.toBeInstanceOf(ScsiError);
    await expect(beyond).rejects.toMatchObject({ status: 2, sense: { key: 5, asc: 0x21, ascq: 0 }, lun: 20 });
    await expect(beyond).rejects.toThrow(
      `READ(16) failed on LUN 20 of ${TARGET} at portal 127.0.0.1:${tgtd.port}: ` +
        'Illegal Request, Logical block address out of range (5/21/00)',
    );
    await expect(session.testUnitReady(77)).rejects.toThrow(
      /LUN 77 .*Logical unit not supported \(5\/25\/00\)/,
    );
  });

  test('have reservations or not', async () => {
    const key = '00000000c0ffee01';
    const out = Buffer.alloc(24);
    Buffer.from(key, 'hex').copy(out, 8);
    const register = Buffer.from('5f060000000000001800', 'hex');
    expect(await session.registeredKeys(20)).toMatchObject({ keys: [] });
    expect(await session.reservation(20)).toBeUndefined();
    await session.command(20, register, { dataOut: out });
    Buffer.from(key, 'hex').copy(out, 0);
    await session.command(20, Buffer.from('5f010500000000001800', 'hex'), { dataOut: out });
    expect(await session.registeredKeys(20)).toMatchObject({ keys: [key] });
    expect(await session.reservation(20)).toEqual({ key, type: 5 });
    await session.command(20, Buffer.from('5f030000000000001800', 'hex'), { dataOut: out });
    expect(await session.registeredKeys(20)).toMatchObject({ keys: [] });
  });

  test('of several PiB are sized to the byte', async () => {
    await using large = await startTgtd();
    const tid = await large.addTarget(TARGET);
    const size = 4 * 1024 ** 5 + 4096;
    await large.addLun(tid, { lun: 1, size });
    await using big = await login({ portal: large.portal, initiatorName: INITIATOR, target: TARGET });
    const capacity = await big.readCapacity(1);
    expect(capacity.bytes).toBe(BigInt(size));
    const last = capacity.blocks - 1n;
    await big.write(1, last, new Uint8Array(512).fill(9), 512);
    expect((await big.read(1, last, 1, 512)).every((byte) => byte === 9)).toBe(true);
  });

  test('more than fit into one report are all there', long, async () => {
    await using crowded = await startTgtd();
    const tid = await crowded.addTarget(TARGET);
    const luns = Array.from({ length: 600 }, (_, i) => i * 3 + 1);
    await Promise.all(
      Array.from({ length: 4 }, async (_, worker) => {
        for (const lun of luns.filter((_, i) => i % 4 === worker)) await crowded.addLun(tid, { lun });
      }),
    );
    await using full = await login({ portal: crowded.portal, initiatorName: INITIATOR, target: TARGET });
    expect((await full.reportLuns()).map(({ lun }) => lun)).toEqual([0, ...luns]);
  });
});

describe('header digests', () => {
  test.each(['none', 'crc32c', 'offer'] as const)('%s', async (headerDigest) => {
    const options = { portal: tgtd.portal, initiatorName: INITIATOR, target: TARGET, headerDigest };
    await using other = await login(options);
    const data = new Uint8Array(300 * 1024).fill(5);
    await other.write(300, 100n, data, 512);
    expect(Buffer.compare(await other.read(300, 100n, 600, 512), data)).toBe(0);
  });
});

test('what cannot be sent is refused before it is', async () => {
  const invalid = { kind: 'invalid-argument' };
  await expect(session.testUnitReady(-1)).rejects.toMatchObject(invalid);
  await expect(session.testUnitReady(1 << 24)).rejects.toMatchObject(invalid);
  await expect(session.command(20, new Uint8Array(17))).rejects.toMatchObject(invalid);
  await expect(session.write(20, 0n, new Uint8Array(100), 512)).rejects.toMatchObject(invalid);
  await expect(session.read(20, 0n, 1 << 20, 512)).rejects.toMatchObject(invalid);
  await expect(session.read(20, 0n, 1.5, 512)).rejects.toMatchObject(invalid);
  // Cut to the 64 bits that the command has for it, each would be a block that is there.
  for (const lba of [2n ** 64n, 2n ** 64n - 1n, -(2n ** 64n)]) {
    await expect(session.read(20, lba, 2, 512)).rejects.toMatchObject(invalid);
    await expect(session.write(20, lba, new Uint8Array(1024), 512)).rejects.toMatchObject(invalid);
  }
});
