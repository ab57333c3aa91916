/** SR.probe with `provider=hba`. */

import { describeLocal } from '../../../scsi/disks/local.ts';
import { readOpenDevices } from '../../../scsi/disks/users.ts';
import type { ProbeResult } from '../../../src/smapi/interface.ts';
import { extendDeviceConfig } from '../../config/device-config.ts';
import { limiter } from '../../probe/limit.ts';
import { lunRows } from '../../probe/lun-rows.ts';
import { scsiIdProblem } from '../../probe/units.ts';
import type { Configuration } from '../driver/index.ts';
import { parseHbaConfig } from './config.ts';
import { type ExaminedLun, examineLun } from './examine.ts';
import { findLun, noLuns } from './find.ts';
import { type HostLun, listLuns } from './luns.ts';

/** How many LUNs are read at once. Each takes one or two processes. */
const atOnce = 8;

/**
 * Answers a row for each LUN of this host, or the rows of one LUN if the device-config has a SCSI id. Writes
 * nothing. The list omits local disks, unless they carry an SR.
 *
 * @throws NumberedError 107 if there is no such LUN, or none at all.
 */
export async function probeHost(configuration: Configuration): Promise<readonly ProbeResult[]> {
  const { scsiId } = parseHbaConfig(configuration);
  const luns = scsiId === undefined ? listLuns() : [findLun(scsiId)];
  const open = readOpenDevices();
  const inTurn = limiter(atOnce);
  const examined = await Promise.all(luns.map((lun) => inTurn(() => examineLun(lun, open))));
  const rows = examined.flatMap((each) => rowsOf(configuration, each, scsiId !== undefined));
  if (rows.length === 0) throw noLuns(luns);
  return rows;
}

function rowsOf(
  configuration: Configuration,
  { lun, disk, problem }: ExaminedLun,
  chosen: boolean,
): readonly ProbeResult[] {
  const { identity } = lun;
  const extended = identity === undefined ? {} : { ScsiId: identity.id };
  const shown = {
    scsiId: identity?.id,
    disk,
    identityProblem: scsiIdProblem(identity) ?? lun.pathsProblem,
    problem,
    info: infoOf(lun),
  };
  const local = describeLocal(lun.disks);
  const warnings = local === undefined ? [] : [`It is ${local}, so other hosts probably cannot see it`];
  const rows = lunRows(extendDeviceConfig(configuration, extended), shown, { warnings, chosen });
  return rows.filter(({ sr }) => local === undefined || chosen || sr !== undefined);
}

/**
 * XenCenter reads all keys but `product`, `revision` and `paths`. It fails if the device-config has one of
 * these keys, too.
 */
function infoOf({ identity, vendor, product, revision, serial, size, disks }: HostLun): Configuration {
  const [first] = disks;
  const [host, channel = '', id = '', lun = ''] = first.scsiAddress.split(':');
  return {
    scsiid: identity?.id ?? '',
    ...{ vendor, product, revision, serial, size: size.toString() },
    path: `/dev/${first.name}`,
    paths: disks.map(({ name }) => `/dev/${name}`).join(' '),
    ...{ adapter: `host${host}`, channel, id, lun },
  };
}
