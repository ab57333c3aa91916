/**
 * Names the LUN of each of our SRs in its sm-config, where sm looks first. sm then makes no SR on that LUN
 * (test_SCSIid in drivers/util.py). Its count of paths fails for the whole host if an SR of type gfs2 has a provider but
 * no SCSI id (get_SCSIidlist in drivers/mpathcount.py), so an SR in a folder gets a placeholder.
 */
import { XenApiError } from '../../src/xen-api.ts';
import { hasLun, lunsIn, type PoolSr, withPoolSrs } from './pool-luns.ts';

const key = 'SCSIid';
/** Milliseconds. An attach must not wait long for xapi. */
const limit = 10_000;

/**
 * Does nothing on a host without xapi. All hosts may call this at once.
 *
 * @throws Error if xapi does not answer.
 */
export async function announceLuns(): Promise<void> {
  await withPoolSrs(limit, async (srs, xapi) => {
    for (const sr of srs.filter(({ type }) => type === 'gfs2')) {
      const value = missingValue(sr);
      if (value === undefined) continue;
      if (key in sr.smConfig) await xapi.call('SR.remove_from_sm_config', sr.ref, key);
      await xapi.call('SR.add_to_sm_config', sr.ref, key, value).catch((error: unknown) => {
        if (!(error instanceof XenApiError && error.code === 'MAP_DUPLICATE_KEY')) throw error;
      });
    }
  });
}

/** The value that an SR needs; undefined if it has a right one. */
function missingValue({ smConfig, deviceConfigs }: PoolSr): string | undefined {
  if (deviceConfigs.length === 0) return undefined;
  const luns = deviceConfigs.flatMap(lunsIn);
  const [first = 'none'] = luns;
  if (hasLun([first, ...luns], smConfig[key] ?? '')) return undefined;
  // SR.create has written the array's own spelling there.
  return deviceConfigs.map((config) => config[key] ?? '').find((id) => hasLun(luns, id)) ?? first;
}
