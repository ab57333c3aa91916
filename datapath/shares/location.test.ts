import { describe, expect, it } from 'vitest';
import { hostPaths } from '../../src/host-paths.ts';
import { nfsLocation } from '../nfs/location.ts';
import { smbLocation } from '../smb/location.ts';

/** The folder of mounted shares, as in a URI. */
const shares = `${hostPaths.run}/shares`;

describe('an image on a file server', () => {
  it.each([
    [
      'nfs://nas/export/a/disk.qcow2',
      `qcow2+file://${shares}/nas%3A%252Fexport%252Fa/disk.qcow2?sharable=false`,
    ],
    [
      'nfs://[2001:db8::1]/x%20y/disk',
      `raw+file://${shares}/%5B2001%3Adb8%3A%3A1%5D%3A%252Fx%20y/disk?sharable=false`,
    ],
    ['nfs://nas:/export/disk', `raw+file://${shares}/nas%3A%252Fexport/disk?sharable=false`],
    ['nfs://2001:db8::1/x/disk', `raw+file://${shares}/%5B2001%3Adb8%3A%3A1%5D%3A%252Fx/disk?sharable=false`],
    ['nfs://nas~1/disk', `raw+file://${shares}/nas~1%3A%252F/disk?sharable=false`],
    ['nfs://nas/disk?sharable=true', `raw+file://${shares}/nas%3A%252F/disk?sharable=true`],
  ])('%s is known to its driver as one in the folder that is mounted', (uri, known) => {
    expect(nfsLocation.driverUri(uri)).toBe(known);
  });

  it('is in the same mount as all others of its share, on SMB servers', () => {
    const folders = ['a/disk.vhd', 'b/c/disk.qcow2'].map((name) =>
      smbLocation
        .driverUri(`smb://nas:4450/share/${name}`)
        .replace(/^[a-z0-9]+\+file:|\/(a|b\/c)\/disk.*$/g, ''),
    );
    expect(new Set(folders)).toEqual(new Set([`//${shares}/%252F%252Fnas%252Fshare`]));
  });

  it.each([
    [nfsLocation, 'nfs:///export/disk', 'does not name a server'],
    [nfsLocation, 'nfs://nas/export/../disk', '".."'],
    [nfsLocation, 'nfs://-oexec/export/disk', '"-oexec", which is no name'],
    [smbLocation, 'smb://nas%0A/share/disk', '"nas\\n", which is no name'],
    [nfsLocation, 'nfs://nas:nfs/export/disk', 'a port only as a number'],
    [smbLocation, 'smb://nas:445:/share/disk', 'a port only as a number'],
    [nfsLocation, 'nfs://nas/export/disk?credentials=/a', 'NFS uses none'],
    [smbLocation, 'smb://nas/disk.vhd', 'no file in it'],
    [smbLocation, 'smb://nas/share/disk?credentials=/a,b', 'comma'],
  ])('%o refuses %s and says why', (location, uri, words) => {
    expect(() => location.driverUri(uri)).toThrow(words);
  });
});
