import { describe, expect, it } from 'vitest';
import { parseDeviceConfig, parseImageFormat } from './device-config.ts';
import { checkTypedConfig, correctKeys } from './typed-config.ts';

const portal = { ips: '10.0.0.1' };
const chosen = { ...portal, iqns: 'iqn.x:y' };

describe('a typed device-config', () => {
  it.each([
    [{ image_format: 'raw' }, { 'image-format': 'raw' }],
    [{ ScsiID: '3600' }, { ScsiId: '3600' }],
    [{ iqn: 'iqn.x:y' }, { iqns: 'iqn.x:y' }],
    [
      { chapusr: 'u', chap_password_secret: 'uuid' },
      { chapuser: 'u', chappassword_secret: 'uuid' },
    ],
  ])('has the key that a misspelled one means: %j', (typed, meant) => {
    expect(correctKeys(typed)).toEqual(meant);
  });

  it.each([
    { Force: 'true' },
    { iqn: 'iqn.x:other', targetIQN: 'iqn.x:y' },
    { host: 'a', pool: 'b', source: 'c', LUNid: '1', localIQN: 'iqn.x:host' },
  ])('keeps keys where a guess could do harm: %j', (typed) => {
    expect(correctKeys(typed)).toEqual(typed);
  });

  it.each([
    { port: '', SCSIid: '', ScsiId: ' ', provider: '', target: '', 'image-format': '', force: '', path: '' },
    { multiSession: '10.0.0.1,3260,iqn.x:y|', LUNid: '1', localIQN: 'iqn.x:host', usediscoverynumber: '0' },
    { owner: 'team a', force: 'no', path: '/srv' },
    { ips: '10.0.0.1:3260', port: '3261' },
  ])('means the same with keys that have no effect: %j', (more) => {
    expect(checkTypedConfig(correctKeys({ ...chosen, ...more }))).toEqual(parseDeviceConfig(chosen));
  });

  it.each([
    [{ provider: 'hba', chapuser: 'u' }, 'chapuser means nothing with provider=hba'],
    [{ provider: 'hba', iqns: 'iqn.x:y' }, 'iqns means nothing with provider=hba'],
    [{ ips: '[ '.repeat(1_000_000) }, 'ips has more than 131072 characters'],
    [{ ...portal, SCSIid: '3'.repeat(2000) }, 'ScsiId cannot be used: it has more than 1024 characters'],
  ])('is refused with the cause: %#', (configuration, message) => {
    expect(() => checkTypedConfig(configuration)).toThrow(message);
  });

  it.each([
    // XenCenter and XCP-ng Center
    {
      provider: 'iscsi',
      target: '10.0.0.1:3261',
      port: '3260',
      targetIQN: 'iqn.x:y',
      SCSIid: '3600',
      chapuser: '',
      chappassword: '',
    },
    // xapi, with a device-config that sm has used
    {
      ...chosen,
      SRmaster: 'true',
      multihomelist: '10.0.0.1:3260',
      chappassword_secret: 'uuid',
      chapuser: 'u',
      chappassword: 's',
    },
    // Xen Orchestra
    { ...chosen, ScsiId: '3600', 'preferred-image-formats': 'vhd' },
  ])('of a client is taken: %j', (configuration) => {
    expect(checkTypedConfig(configuration)).toMatchObject({ iqns: ['iqn.x:y'] });
  });
});

describe('the format of images', () => {
  it.each([
    [{}, 'qcow2'],
    [{ 'image-format': ' RAW ' }, 'raw'],
    [{ 'preferred-image-formats': 'vmdk, raw,qcow2' }, 'raw'],
    [{ 'preferred-image-formats': 'vmdk' }, 'qcow2'],
    [{ 'preferred-image-formats': 'vhd', 'image-format': 'raw' }, 'raw'],
  ])('is read from %j', (configuration, format) => {
    expect(parseImageFormat(configuration)).toBe(format);
  });

  it('is one format', () => {
    expect(() => parseImageFormat({ 'image-format': 'raw,vhd' })).toThrow('image-format');
  });
});
