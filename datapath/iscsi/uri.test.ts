import { describe, expect, it } from 'vitest';
import { formatLun, parseIscsiUri } from './uri.ts';

describe('parseIscsiUri', () => {
  it.each([
    ['iscsi://192.0.2.10/iqn.2026-11.org.example:a/1', 'iscsi://192.0.2.10:3260/iqn.2026-11.org.example:a/1'],
    ['iscsi://[2001:DB8::1]:3261/iqn.x%3Aa/0', 'iscsi://[2001:db8::1]:3261/iqn.x:a/0'],
    [
      'ISCSI://192.0.2.10:3260,1/iqn.2026-11.org.example:a/LUN%2012',
      'iscsi://192.0.2.10:3260/iqn.2026-11.org.example:a/12',
    ],
    ['iscsi://eui.example.com/iqn.x:%7Ba%25*/1', 'iscsi://eui.example.com:3260/iqn.x:{a%*/1'],
    ['iscsi://[fe80::1%25eth1]/iqn.x/16383?sharable=false', 'iscsi://[fe80::1%eth1]:3260/iqn.x/16383'],
  ])('reads %s as %s', (uri, name) => {
    expect(formatLun(parseIscsiUri(uri))).toBe(name);
  });

  it('reads whether the disk is sharable, and the file with the CHAP secret', () => {
    expect(
      parseIscsiUri('iscsi://array/iqn.x/1?sharable=false&sharable=true&credentials=/etc/a%20b'),
    ).toMatchObject({
      sharable: true,
      credentials: '/etc/a b',
    });
  });

  it.each([
    ['iscsi://array', 'does not name a server'],
    ['iscsi://array/iqn.x', 'does not end in a target and the number of a LUN'],
    ['iscsi://array/iqn.x/x', 'does not end in a target and the number of a LUN'],
    ['iscsi://array/iqn.x/16384', 'does not end in a target and the number of a LUN, 16383 at most'],
    ['iscsi://array:0/iqn.x/1', 'its port is not a number'],
    ['iscsi://array/iqn.x/1?chap=a', 'has "chap" in its query'],
    ['iscsi://array/iqn.x/1?sharable=yes', 'neither true nor false'],
    ['iscsi://array/iqn.x/1?credentials=a', 'not absolute'],
    ['iscsi://array/iqn%zz/1', 'has a "%"'],
  ])('refuses %s and says why', (uri, words) => {
    expect(() => parseIscsiUri(uri)).toThrow(words);
  });

  it('does not repeat a secret that is in a URI', () => {
    expect(() => parseIscsiUri('iscsi://host1:only-an-example@array/iqn.x/1')).toThrow(
      /^(?!.*only-an-example).*credentials=/,
    );
  });
});
