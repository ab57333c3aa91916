import { expect, it } from 'vitest';
import type { ActivationRecord, ActivationState } from './activation-state.ts';
import { type DiskDriver, findActive, reconcile, recordedDisk } from './driver.ts';

const used: ActivationRecord = { path: '/sr/image', mode: 'read-write', sharable: false, domains: ['1'] };
const disk = recordedDisk('qcow2+file', 'key', used);

/**
 * Makes a fake driver, and the state of a disk that is in use.
 *
 * @param searches how many searches find the disk's process before it dies.
 */
function fakeDisk(searches: number) {
  let record: ActivationRecord | undefined = used;
  const state: ActivationState<ActivationRecord> = {
    read: () => record,
    write: (written) => (record = written),
    handOver: () => (record = undefined),
    remove: () => (record = undefined),
  };
  const members: Partial<DiskDriver<ActivationRecord, number>> = {
    processOf: () => 100,
    find: async () => (searches-- > 0 ? 100 : undefined),
    serves: () => true,
    cleanUp: async () => {},
  };
  return { driver: members as DiskDriver<ActivationRecord, number>, state };
}

it.each([0, 1, 2])('a disk whose process dies after %i searches stays recorded as used', async (searches) => {
  const { driver, state } = fakeDisk(searches);
  while ((await findActive(driver, disk, state)) !== undefined);
  expect(state.read()).toEqual(used);
  await reconcile(driver, disk, state);
  expect(state.read()).toBeUndefined();
});
