/** LUNs that this host already has. This transport neither logs in nor out, and removes no disk. */

import { basename } from 'node:path';
import { readDevice, writeDevice } from '../../../scsi/disks/device-io.ts';
import { mapNode, mapOf, multipathDevice, restoreQueueing } from '../../../scsi/disks/multipath.ts';
import { type DiskPath, isRunning, listDiskPaths } from '../../../scsi/disks/paths.ts';
import { describePaths } from '../../../scsi/disks/paths-health.ts';
import { rescanLun, rescanPath } from '../../../scsi/disks/rescan.ts';
import { readSize } from '../../../scsi/disks/sysfs.ts';
import { readOpenDevices } from '../../../scsi/disks/users.ts';
import { hostUuid } from '../../../src/host-uuid.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import { extendDeviceConfig } from '../../config/device-config.ts';
import { sentenceOf } from '../../probe/failures.ts';
import { obstacleOf } from '../../probe/lun-rows.ts';
import { scsiIdProblem } from '../../probe/units.ts';
import type { Configuration } from '../driver/index.ts';
import type { LunConnection, OpenLun, SeenLun, Transport } from '../driver/transport.ts';
import { parseHbaConfig } from './config.ts';
import { describeReplacement, examineLun } from './examine.ts';
import { awaitLun, requireScsiId } from './find.ts';

/** The transport of `provider=hba`. */
export const hbaTransport: Transport = {
  scsiIdOf: (configuration) => requireScsiId(parseHbaConfig(configuration).scsiId),
  probe: async (configuration) => await (await import('./probe.ts')).probeHost(configuration),
  inspect,
  guessReach: () => ({ provider: 'hba', targets: [] }),
  hostName: () => hostUuid() ?? '',
  async findDevice(scsiId) {
    const map = mapOf(scsiId);
    return map === undefined ? (await tryPaths(scsiId)).paths[0]?.device : mapNode(map);
  },
  release: ({ scsiId }) => release(scsiId),
  async pathsHealth({ scsiId, paths: noted = 0 }, mounted) {
    const paths = listDiskPaths(scsiId);
    const expected = Math.max(noted, paths.length);
    const broken = paths.filter((path) => !isRunning(path));
    const gone = expected - paths.length;
    const lost = [
      ...broken.map(({ device, state }) => `${device} is ${state}`),
      ...(gone === 0 ? [] : [`${gone} of ${expected} paths ${gone === 1 ? 'is' : 'are'} gone`]),
    ];
    return describePaths(scsiId, paths.filter(isRunning), expected, lost, mounted);
  },
  async rescan({ scsiId }) {
    const { paths, ...rest } = await rescanLun(scsiId, listDiskPaths(scsiId));
    const named = paths.map(({ path: { device, scsiAddress }, reported, seen }) => ({
      name: `${device} (SCSI ${scsiAddress})`,
      reported,
      seen,
    }));
    return { paths: named, ...rest };
  },
};

async function inspect(configuration: Configuration): Promise<SeenLun> {
  const scsiId = requireScsiId(parseHbaConfig(configuration).scsiId);
  const open = readOpenDevices();
  const { lun, device, disk, problem } = await examineLun(await awaitLun(scsiId), open);
  const ambiguity = scsiIdProblem(lun.identity) ?? lun.pathsProblem;
  if (ambiguity !== undefined) {
    throw new PluginError('LunAmbiguous', `The LUN ${scsiId} cannot be used: ${ambiguity}.`);
  }
  if (disk === undefined || device === undefined) {
    throw new PluginError('LunUnusable', `The LUN ${scsiId} cannot be used: ${problem ?? 'it is gone'}.`);
  }
  const obstacle = problem ?? obstacleOf(disk);
  return {
    ...{ scsiId, size: lun.size, content: disk.content, warnings: [], where: device },
    ...(obstacle === undefined ? {} : { obstacle }),
    configuration: extendDeviceConfig(configuration, { ScsiId: scsiId }),
    reach: { provider: 'hba', targets: [], paths: lun.disks.length },
    read: (offset, length) => readDevice(device, offset, length),
    async write(writes) {
      const replacement = await describeReplacement(scsiId, device);
      if (replacement !== undefined)
        throw new PluginError('LunUnusable', `The LUN ${scsiId} is gone: ${replacement}.`);
      for (const { offset, bytes } of writes) await writeDevice(device, offset, bytes);
    },
    prepare: (isFirst) => prepare(scsiId, isFirst),
    // The host's own adapters and services open new paths.
    completePaths: async () => {},
  };
}

function prepare(scsiId: string, isFirst: boolean): LunConnection {
  return {
    async open(onReached) {
      await (await import('../../../scsi/sessions/index.ts')).keepSessions(scsiId);
      const { paths, warnings } = await tryPaths(scsiId);
      onReached();
      const [first] = paths;
      if (first === undefined) throw unreachable(scsiId, warnings);
      return { paths, device: (await multipathDevice(scsiId, paths)) ?? first.device, warnings };
    },
    async undo() {
      if (isFirst) await release(scsiId);
    },
  };
}

async function release(scsiId: string): Promise<void> {
  await restoreQueueing(scsiId);
  await (await import('../../../scsi/sessions/index.ts')).leaveSessions(scsiId);
}

/**
 * Tries each path, because a path in standby cannot read and the kernel may know an outdated LUN.
 *
 * @throws PluginError `LunAmbiguous` if a path now leads to another LUN, because multipathd would write to
 * that one, too.
 */
async function tryPaths(scsiId: string): Promise<Pick<OpenLun, 'paths' | 'warnings'>> {
  const { readScsiDisk } = await import('../../../cluster/index.ts');
  const tried = await Promise.all(
    listDiskPaths(scsiId).map(async (path) => {
      if (!isRunning(path)) return { path, problem: `it is ${path.state}` };
      try {
        const replacement = await describeReplacement(scsiId, path.device);
        if (replacement !== undefined) return { path, replacement };
        await readScsiDisk(path.device, ({ read }) => read(0, 4096));
        if (!(await hasSize(path))) return { path, problem: 'the kernel knows no size of it' };
        return { path };
      } catch (error) {
        return { path, problem: sentenceOf(error) };
      }
    }),
  );
  const replacement = tried.find((each) => each.replacement !== undefined)?.replacement;
  if (replacement !== undefined) {
    throw new PluginError('LunAmbiguous', `The LUN ${scsiId} cannot be used: ${replacement}.`);
  }
  return {
    paths: tried.filter(({ problem }) => problem === undefined).map(({ path }) => path),
    warnings: tried.flatMap(({ path, problem }) =>
      problem === undefined
        ? []
        : [`The path ${path.device} to the LUN ${scsiId} does not work now: ${problem}.`],
    ),
  };
}

/** A path that was unavailable when the kernel found it has the size 0 until a rescan. */
async function hasSize(path: DiskPath): Promise<boolean> {
  return readSize(basename(path.device)) > 0n || (await rescanPath(path)).seen > 0n;
}

function unreachable(scsiId: string, warnings: readonly string[]): PluginError {
  const why = warnings.length === 0 ? 'This host has no path to it any more.' : warnings.join(' ');
  return new PluginError(
    'LunMissing',
    `The LUN ${scsiId} cannot be reached. ${why} Check the array and the way to it.`,
  );
}
