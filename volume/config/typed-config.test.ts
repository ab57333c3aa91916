import { describe, expect, it } from 'vitest';
import { parseImageFormat } from './device-config.ts';
import { checkTypedConfig } from './typed-config.ts';

const portal = { ips: '10.0.0.1' };
const chosen = { ...portal, iqns: 'iqn.x:y' };

describe('a typed device-config', () => {
  it.each([
    [{ ...portal, image_format: 'raw' }, 'no key "image_format"; write image-format if you mean that'],
    [{ ...chosen, ScsiID: '' }, 'no key "ScsiID"; write ScsiId if you mean that'],
    [{ ...chosen, ScsiId: '' }, 'ScsiId is empty'],
    [{ ...portal, iqns: ' ' }, 'iqns is empty'],
    [{ ...portal, iqn: 'iqn.x:y' }, 'write iqns if you mean that'],
    [{ ...portal, 'chappassword-filename': 'a' }, 'write chappassword if you mean that'],
    [{ ...portal, server: 'a' }, 'no key "server"; there are provider, ips'],
    [{ ...portal, force: 'yes' }, 'force must be true or false'],
    [{ ips: '10.0.0.1:3260', port: '3261' }, 'port=3261 has no effect'],
    [{ ...portal, path: '/srv' }, 'path means nothing with provider=iscsi'],
    [{ provider: 'path', path: '/srv ' }, 'path begins or ends with a blank'],
    [
      { ...portal, chapuser: 'u', chappassword: 's3cret\u00a0' },
      'chappassword has an invisible character (U+00A0); type it',
    ],
    [{ provider: 'path', path: '/srv', ips: 'a' }, 'ips means nothing with provider=path'],
    [{ provider: 'hba', chapuser: 'u' }, 'chapuser means nothing with provider=hba'],
    [{ provider: 'hba', iqns: 'iqn.x:y' }, 'iqns means nothing with provider=hba'],
  ])('is refused where something would be ignored: %j', (configuration, message) => {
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
    [{ 'preferred-image-formats': 'vmdk, vhd,qcow2' }, 'vhd'],
    [{ 'preferred-image-formats': 'vhd,qcow2', 'image-format': 'qcow2' }, 'qcow2'],
  ])('is read from %j', (configuration, format) => {
    expect(parseImageFormat(configuration)).toBe(format);
  });

  it.each([
    { 'image-format': 'raw,vhd' },
    { 'preferred-image-formats': 'vmdk' },
    { 'preferred-image-formats': 'vhd', 'image-format': 'raw' },
  ])('is refused in %j', (configuration) => {
    expect(() => parseImageFormat(configuration)).toThrow('image-format');
  });
});
