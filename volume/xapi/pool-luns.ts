/**
 * The LUNs that the SRs of a pool use, as xapi knows them. A LUN does not show that other hosts use it, and an SR that
 * is unplugged still needs its LUN.
 */
import { existsSync } from 'node:fs';
import { hostPaths } from '../../src/host-paths.ts';
import { parseScsiId } from '../../src/scsi-id.ts';
import { withXenApi, type XenApi } from '../../src/xen-api.ts';

type Keys = Readonly<Record<string, string>>;

/** An SR of the pool. */
export interface PoolSr {
  readonly ref: string;
  readonly uuid: string;
  readonly name: string;
  readonly type: string;
  readonly smConfig: Keys;
  readonly deviceConfigs: readonly Keys[];
  /** The SCSI ids of all its LUNs, in the form of udev. */
  readonly luns: readonly string[];
}

interface SrRecord {
  readonly uuid: string;
  readonly name_label: string;
  readonly type: string;
  readonly sm_config?: Keys;
}

interface PbdRecord {
  readonly SR: string;
  readonly device_config: Keys;
}

/** The types of sm whose disks are whole LUNs. They list all LUNs, and use the managed ones. */
const lunPerDisk = ['iscsi', 'hba', 'rawhba'];

/**
 * Runs `use` with the SRs of this host's pool. Returns undefined on a host without xapi.
 *
 * @param limit milliseconds for all requests.
 * @throws Error if xapi does not answer.
 */
export async function withPoolSrs<Result>(
  limit: number,
  use: (srs: readonly PoolSr[], xapi: XenApi) => Result | Promise<Result>,
): Promise<Result | undefined> {
  if (!existsSync(hostPaths.xapi)) return undefined;
  return await withXenApi(limit, async (xapi) => await use(await listSrs(xapi), xapi));
}

async function listSrs(xapi: XenApi): Promise<readonly PoolSr[]> {
  const [srs, pbds] = await Promise.all([
    xapi.call<Readonly<Record<string, SrRecord>>>('SR.get_all_records'),
    xapi.call<Readonly<Record<string, PbdRecord>>>('PBD.get_all_records'),
  ]);
  return await Promise.all(
    Object.entries(srs).map(async ([ref, { uuid, name_label: name, type, sm_config: smConfig = {} }]) => {
      const deviceConfigs = Object.values(pbds).flatMap((pbd) => (pbd.SR === ref ? [pbd.device_config] : []));
      const disks = lunPerDisk.includes(type) ? await listManagedDisks(xapi, ref) : [];
      const luns = [smConfig, ...deviceConfigs, ...disks].flatMap(lunsIn);
      return { ref, uuid, name, type, smConfig, deviceConfigs, luns };
    }),
  );
}

async function listManagedDisks(xapi: XenApi, sr: string): Promise<readonly Keys[]> {
  const disks = await xapi.call<Readonly<Record<string, { managed: boolean; sm_config: Keys }>>>(
    'VDI.get_all_records_where',
    `field "SR" = "${sr}"`,
  );
  return Object.values(disks).flatMap((disk) => (disk.managed ? [disk.sm_config] : []));
}

/**
 * The SCSI ids in a device-config or sm-config. sm notes the disks of a local SR in `devserial`, and some drivers have a
 * key `scsi-ID` for each LUN.
 */
export function lunsIn(keys: Keys): readonly string[] {
  const { ScsiId = '', SCSIid = '', devserial = '', device = '' } = keys;
  const lists = [SCSIid, devserial, device].flatMap((list) => list.split(','));
  const names = [ScsiId, ...lists, ...Object.keys(keys).filter((key) => key.startsWith('scsi-'))];
  return names.flatMap((name) => {
    try {
      return parseScsiId(name.replace(/-part\d+$/, '').replace(/^.*\/(?:by-scsid|mpInuse)\/([^/]+).*/, '$1'));
    } catch {
      // /dev/sdb names no LUN, but an array may report an id with any characters.
      return name.trim() === '' || name.startsWith('/') ? [] : name.replace(/^scsi-/, '');
    }
  });
}

/** Whether a LUN is in a list. Case does not count, because users and a few arrays write capitals. */
export function hasLun(luns: readonly string[], scsiId: string): boolean {
  return luns.some((lun) => lun.toLowerCase() === scsiId.toLowerCase());
}
