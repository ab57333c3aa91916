/** Connects high availability to its host: to xapi's files, the heartbeat SR and the watchdog. */
import { readFileSync } from 'node:fs';
import { hostPaths } from '../../src/host-paths.ts';
import { hostUuid } from '../../src/host-uuid.ts';
import { listStaticVdis, redoLogReason, statefileReason } from '../../src/static-vdis.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { withXenApi } from '../../src/xen-api.ts';
import { hostsByAddress } from '../corosync-conf.ts';
import { isGoingOn } from '../dlm.ts';
import { clusterFilesystems } from '../filesystems.ts';
import { readGuardedLuns } from '../guard/guarded-luns.ts';
import { deviceNumberOf } from '../guard/suspendable-device.ts';
import type { HaHost, HeartbeatSr } from '../ha/ports.ts';
import { ScriptError } from '../ha/script-error.ts';
import { stateFiles } from '../ha/state-files.ts';
import { parseXhadConf } from '../ha/xhad-conf.ts';
import { hostFiles } from '../host-files.ts';
import { listSharedSrs } from '../pool/shared-srs.ts';
import { resetHost } from './reset.ts';
import type { Watchdog } from './watchdog.ts';

/** Milliseconds for xapi. */
const limit = 30_000;

export function haHost(watchdog: Watchdog): HaHost {
  return {
    uuid: hostUuid() ?? '',
    boot: readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim(),
    store: stateFiles,
    readSettings: () =>
      parseXhadConf(readSettings(hostFiles.xhadConf), hostsByAddress(readSettings(hostFiles.corosyncConf))),
    findHeartbeatSr,
    startWatchdog: () => watchdog.startForLease(),
    isAllStorageFenced: async () =>
      (await withXenApi(limit, listSharedSrs)).every(({ isFenced }) => isFenced),
    reset: resetHost,
  };
}

function readSettings(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    throw new ScriptError('unreadableSettings', `${file} cannot be read: ${messageOf(error)}`);
  }
}

function findHeartbeatSr(): HeartbeatSr | undefined {
  const vdis = listStaticVdis();
  const sr = vdis.find(({ reason }) => reason === statefileReason)?.configuration.sr_uuid?.toLowerCase();
  const filesystem = clusterFilesystems().find(({ mountPoints }) =>
    mountPoints.includes(`${hostPaths.mounts}/${sr}`),
  );
  if (filesystem === undefined) return undefined;
  const scsiId = [...readGuardedLuns().keys()].find((id) => deviceNumberOf(id) === filesystem.device);
  if (scsiId === undefined) return undefined;
  return {
    scsiId,
    hasRedoLog: vdis.some(({ reason, isAttached }) => reason === redoLogReason && isAttached),
    hasLocks: isGoingOn(filesystem.lockTable.split(':')[1] ?? ''),
  };
}
