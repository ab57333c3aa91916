/** LUNs of iSCSI targets. This host logs in to attach an SR, and logs out to detach it. */
import { readInitiatorName } from '../../../src/iscsi/initiator-name.ts';
import { canBeReported } from '../../../src/scsi-id.ts';
import { plainDeviceConfig, writtenScsiId } from '../../config/device-config.ts';
import type { LunReach, SeenLun, Transport } from '../driver/transport.ts';
import { parseLunConfig } from './config.ts';
import { connectBySessions } from './connection.ts';

/** The transport of `provider=iscsi`. */
export const iscsiTransport: Transport = {
  scsiIdOf,
  probe: async (configuration) => await (await import('./probe.ts')).probeArray(configuration),
  inspect,
  guessReach,
  hostName: () => readInitiatorName().toLowerCase(),
  async findDevice(scsiId) {
    const { blockDevice, listPaths } = await import('../../../scsi/sessions/index.ts');
    const paths = listPaths(scsiId);
    return paths.length === 0 ? undefined : await blockDevice(scsiId, paths);
  },
  async release({ targets, scsiId }) {
    const { release } = await import('../../../scsi/sessions/index.ts');
    await release(iqnsOf(targets), scsiId);
  },
  async pathsHealth({ targets, scsiId }, mounted) {
    const { pathsHealth } = await import('../../../scsi/sessions/index.ts');
    return pathsHealth(targets, scsiId, mounted);
  },
  async rescan({ targets, scsiId }) {
    const { rescan } = await import('../../../scsi/sessions/index.ts');
    const { paths, ...rest } = await rescan(iqnsOf(targets), scsiId);
    const named = paths.map(({ path: { device, session }, reported, seen }) => ({
      name: `${device} (portal ${session.address}:${session.port})`,
      reported,
      seen,
    }));
    return { paths: named, ...rest };
  },
};

/** Asks the array if only the array can know the spelling: `3600A…` may be the user's capitals, or those of the LUN. */
async function scsiIdOf(configuration: Readonly<Record<string, string>>): Promise<string> {
  const { scsiId } = parseLunConfig(configuration);
  const written = writtenScsiId(configuration) ?? scsiId;
  return written !== scsiId && canBeReported(written) ? (await inspect(configuration)).scsiId : scsiId;
}

async function inspect(configuration: Readonly<Record<string, string>>): Promise<SeenLun> {
  const config = parseLunConfig(configuration);
  const { inspectLun, readLun, withSession, writeLun } = await import('./userspace.ts');
  const seen = await inspectLun(config);
  const { scsiId, size, content, obstacle, targets, warnings, lun } = seen;
  return {
    ...{ scsiId, size, content, warnings, where: `over ${lun.target}` },
    ...(obstacle === undefined ? {} : { obstacle }),
    configuration: plainDeviceConfig(configuration, { ...config, scsiId }, iqnsOf(targets)),
    reach: { targets: targets.map(({ iqn, portals }) => ({ iqn, portals })) },
    read: (offset, length) => readLun(config, seen, offset, length),
    write: (writes) => writeLun(config, seen, writes),
    withSession: (options, use) => withSession(config, seen, use, options),
    prepare: (isFirst) => connectBySessions(targets, scsiId, isFirst),
    async completePaths() {
      const { logIn } = await import('../../../scsi/sessions/index.ts');
      await Promise.all(targets.map((target) => logIn(target, scsiId)));
    },
  };
}

function guessReach(configuration: Readonly<Record<string, string>>): LunReach {
  const iqns = (configuration.iqns || configuration.targetIQN || '').split(',').filter((iqn) => iqn !== '');
  return { targets: iqns.map((iqn) => ({ iqn, portals: [] })) };
}

function iqnsOf(targets: LunReach['targets']): readonly string[] {
  return targets.map(({ iqn }) => iqn);
}
