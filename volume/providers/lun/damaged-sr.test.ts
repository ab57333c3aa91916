import { expect, it } from 'vitest';
import type { Content } from '../../probe/content.ts';
import { type InspectedLun, identify } from './damaged-sr.ts';
import { recogniseSr } from './recognise.ts';

const uuid = 'ba32cc42-046f-4922-af06-4f1054089727';
const label = {
  uuid,
  name: 'a',
  description: '',
  clusterName: 'pool',
  scsiId: '36',
  totalSpace: 9n,
  freeSpace: 1n,
};
const superblock = {
  format: 1801,
  blockSize: 4096,
  lockProtocol: 'lock_dlm',
  lockTable: 'pool:ba32cc42046f4922',
  uuid,
};
const sr = (changes = {}, scsiId = '36'): Content => ({
  kind: 'sr',
  label: { ...label, scsiId },
  superblock: { ...superblock, ...changes },
});
const unlabelled = (changes = {}): Content => ({
  kind: 'other',
  what: 'a gfs2',
  superblock: { ...superblock, ...changes },
});
const lun = (content: Content, labelState: InspectedLun['labelState'] = 'label'): InspectedLun => ({
  scsiId: '36',
  where: 'sdb',
  content,
  labelState,
});

it('takes a blocked SR, which an attach refuses', () => {
  const blocked = sr({ lockProtocol: 'sr_fsck' });
  expect(identify(lun(blocked), 'pool', uuid)).toMatchObject({ label, isBlocked: true, hasLostLabel: false });
  expect(() => recogniseSr(blocked, { uuid, scsiId: '36', cluster: 'pool' }, 'sdb')).toThrow(
    /is blocked.*sr fsck/,
  );
});

it('takes an SR whose label fsck.gfs2 has erased, and an attach says so', () => {
  const erased = unlabelled({ lockProtocol: 'fsck_dlm' });
  expect(identify(lun(erased, 'none'), 'pool', undefined)).toMatchObject({
    label: { uuid, scsiId: '36' },
    isBlocked: true,
    hasLostLabel: true,
  });
  expect(() => recogniseSr(erased, { uuid, scsiId: '36', cluster: 'pool' }, 'sdb')).toThrow(
    /write its label again/,
  );
});

it.each([
  ['a gfs2 that is no SR', lun(unlabelled({ lockTable: 'pool:home' }), 'none'), 'SRMissing'],
  ['an SR with a newer label', lun(unlabelled(), 'newer'), 'SRMissing'],
  ['a label without a superblock', lun({ kind: 'other', what: 'a label' }), 'SRMissing'],
  [
    'a half destroyed SR',
    lun({ kind: 'unfinished', label: { ...label, state: 'destroying' }, superblock }),
    'SRMissing',
  ],
  ['an SR of another cluster', lun(sr({ lockTable: 'other:ba32cc42046f4922' })), 'WrongCluster'],
  [
    'the same without its label',
    lun(unlabelled({ lockTable: 'other:ba32cc42046f4922' }), 'none'),
    'WrongCluster',
  ],
  ['a copy', lun(sr({}, '37')), 'SRIsACopy'],
])('refuses %s', (_, inspected, name) => {
  expect(() => identify(inspected, 'pool', undefined)).toThrow(expect.objectContaining({ name }));
});

it('refuses another SR than the named one', () => {
  expect(() => identify(lun(sr()), 'pool', crypto.randomUUID())).toThrow(/is not on the LUN/);
});
