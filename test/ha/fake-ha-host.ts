/**
 * Adds high availability to the monitor of a test host. The state files, xhad.conf and the scripts' socket are real. The watchdog, the
 * heartbeat SR and xapi's service are fake: a test controls them by files in the host's /run.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { hostsByAddress } from '../../cluster/corosync-conf.ts';
import type { HighAvailability } from '../../cluster/ha/index.ts';
import { serveScripts } from '../../cluster/ha/script-socket.ts';
import { stateFiles } from '../../cluster/ha/state-files.ts';
import { followXapi } from '../../cluster/ha/xapi-health.ts';
import { parseXhadConf } from '../../cluster/ha/xhad-conf.ts';
import type { Monitor } from '../../cluster/monitor/monitor.ts';
import { fakeReset } from '../cluster/fake-reset.ts';

const read = (name: string): string => readFileSync(`/run/${name}`, 'utf8');
const has = (name: string): boolean => existsSync(`/run/${name}`);

export async function addFakeHa(
  monitor: Monitor,
  uuid: string,
  signal: AbortSignal,
): Promise<HighAvailability> {
  const ha = monitor.addHa({
    uuid,
    boot: read('boot'),
    store: stateFiles,
    readSettings: () => parseXhadConf(read('xhad.conf'), hostsByAddress(read('corosync.conf'))),
    findHeartbeatSr: () =>
      monitor.luns.list.length > 0 ? { scsiId: 'lun1', hasRedoLog: true, hasLocks: true } : undefined,
    async startWatchdog() {
      if (has('no-watchdog')) throw new Error('there is none');
    },
    isAllStorageFenced: async () => true,
    reset: fakeReset,
  });
  const xapi = {
    interval: 200,
    isHealthy: async () => !has('xapi-hangs'),
    stop: async () => !has('xapi-unkillable'),
    start: async () => appendFileSync('/run/xapi-starts', 'start\n'),
  };
  void ha.follow(signal);
  void followXapi(ha, xapi, fakeReset, signal);
  await serveScripts(ha.scripts);
  return ha;
}
