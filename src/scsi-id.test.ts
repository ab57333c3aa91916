import { describe, expect, it } from 'vitest';
import { scsiIdentity } from '../scsi/udev-id.ts';
import { Random } from '../test/support/random.ts';
import { findScsiIdMistake, meansScsiId, parseScsiId } from './scsi-id.ts';

const digits = '600a098038303053453f463045727a31';

describe('a SCSI id', () => {
  it.each([
    `3${digits}`,
    ` 3${digits}\n`,
    `3${digits.toUpperCase()}`,
    digits,
    `naa.${digits}`,
    `NAA.${digits.toUpperCase()}`,
    `0x${digits}`,
    `0X${digits.toUpperCase()}`,
    `wwn-0x${digits}`,
    `/dev/disk/by-id/wwn-0x${digits}`,
    `scsi-3${digits}`,
    `/dev/disk/by-id/scsi-3${digits}`,
    `/dev/disk/by-id/dm-uuid-mpath-3${digits}`,
    `mpath-3${digits}`,
    `E: ID_SERIAL=3${digits}`,
    `SCSI ID: 3${digits}`,
    `DM_UUID=mpath-3${digits}`,
    `ID_WWN_WITH_EXTENSION=0x${digits}`,
    `/dev/mapper/3${digits}`,
    digits.replaceAll(/..(?!$)/g, '$&:').toUpperCase(),
    digits.replaceAll(/.{8}(?!$)/g, '$& '),
  ])('is understood as %j', (text) => {
    expect(parseScsiId(text)).toBe(`3${digits}`);
  });

  it.each([
    ['naa.5000c500a1b2c3d4', '35000c500a1b2c3d4'],
    ['eui.0025385B91B14D3E', '20025385b91b14d3e'],
    ['t10.IET     00010001', '1IET_00010001'],
    [' 1IET     00010001 ', '1IET_00010001'],
    ['/dev/disk/by-id/scsi-SLIO-ORG_disk1_0bd1', 'SLIO-ORG_disk1_0bd1'],
  ])('of another kind is understood: %j', (text, id) => {
    expect(parseScsiId(text)).toBe(id);
  });

  it.each([
    [`naa.${digits.slice(1)}g`, '"g" at position 36'],
    [`“3${digits}”`, '"“" (U+201C) at position 1'],
    [`3${digits},3${digits}`, '"," at position 34'],
    [`/dev/disk/by-id/scsi-3${digits}-part1`, 'partition'],
    ['/dev/sdb', 'a device name'],
    ['mpatha', 'a device name'],
    ['/dev/mapper/san-1', 'a device name'],
    ['LUN 20', 'only a number'],
  ])('is refused for a cause: %j', (text, cause) => {
    expect(() => parseScsiId(text)).toThrow(cause);
  });

  it.each([
    [`36O${digits.slice(2)}`, '"O" at position 3'],
    [`3${digits}\u200b`, 'an invisible character (U+200B) at position 34'],
    ['SLIO-ORG_disk-part1', 'partition'],
    ['1', 'only a number'],
  ])('is taken if a LUN can have it, and its likely mistake is known: %j', (text, cause) => {
    expect(parseScsiId(text)).toBe(text);
    expect(findScsiIdMistake(text)).toContain(cause);
  });

  it.each([`3${digits.toUpperCase()}`, '20025385b-91b14d3e'])('means the LUN that reports it: %s', (id) => {
    expect(meansScsiId(parseScsiId(id), id)).toBe(true);
    expect(meansScsiId(parseScsiId(id), `${id.slice(0, -1)}0`)).toBe(false);
  });

  it('comes back unchanged as the probe forms it of any VPD page', () => {
    const random = new Random(30);
    const bytes = (length: number, text: boolean): readonly number[] =>
      Array.from({ length }, () => (text ? 33 + random.below(94) : random.below(256)));
    for (let round = 0; round < 2000; round += 1) {
      const [type = 0, codeSet = 1, length = 8] = random.pick([
        [3, 1, 16],
        [3, 1, 8],
        [2, 1, 8],
        [2, 1, 12],
        [2, 1, 16],
        [1, 2, 8 + random.below(30)],
        [0, 2, 4 + random.below(30)],
      ]) as readonly number[];
      const identifier = bytes(length, codeSet === 2);
      const page = Uint8Array.from([0, 0x83, 0, length + 4, codeSet, type, 0, length, ...identifier]);
      const identity = scsiIdentity(page, undefined, { vendor: 'VENDOR', product: 'A disk' });
      if (identity !== undefined) expect(parseScsiId(identity.id)).toBe(identity.id);
    }
  });
});
