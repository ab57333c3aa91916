/** Reads the kernel's iSCSI sessions and their disks from /sys. */

import { realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { tryRead } from '../../src/try-read.ts';
import { type Disk, listSys, readSysText } from '../disks/sysfs.ts';

/** The raw values of /sys/class/iscsi_session and /sys/class/iscsi_connection. */
export interface SessionAttributes {
  readonly id: number;
  readonly targetName: string;
  readonly tpgt: string;
  readonly state: string;
  readonly recoveryTimeout: string;
  readonly persistentAddress: string;
  readonly persistentPort: string;
}

/** All iSCSI sessions of the kernel. */
export function readSessions(): readonly SessionAttributes[] {
  return listSys('class/iscsi_session').flatMap((name) => {
    const id = /^session(\d+)$/.exec(name)?.[1];
    if (id === undefined) return [];
    const session = `class/iscsi_session/${name}`;
    const connection = `class/iscsi_connection/connection${id}:0`;
    return {
      id: Number(id),
      targetName: readSysText(`${session}/targetname`),
      tpgt: readSysText(`${session}/tpgt`),
      state: readSysText(`${session}/state`),
      recoveryTimeout: readSysText(`${session}/recovery_tmo`),
      persistentAddress: readSysText(`${connection}/persistent_address`),
      persistentPort: readSysText(`${connection}/persistent_port`),
    };
  });
}

/** The file with a session's recovery timeout in seconds. */
export function recoveryTimeoutFile(session: number): string {
  return `${hostPaths.sys}/class/iscsi_session/session${session}/recovery_tmo`;
}

/** The disks of a session that have a device node. */
export function readDisks(session: number): readonly Disk[] {
  const device = `class/iscsi_session/session${session}/device`;
  return listSys(device)
    .filter((name) => /^target\d/.test(name))
    .flatMap((target) => listSys(`${device}/${target}`).map((name) => [target, name] as const))
    .filter(([, name]) => /^\d+(:\d+){3}$/.test(name))
    .flatMap(([target, scsiAddress]) =>
      listSys(`${device}/${target}/${scsiAddress}/block`).map((name) => ({ name, scsiAddress })),
    );
}

/** The file that starts a scan for new LUNs of a session; undefined if the session has ended. */
export function scanFile(session: number): string | undefined {
  return tryRead(() => {
    const device = realpathSync(`${hostPaths.sys}/class/iscsi_session/session${session}/device`);
    return `${hostPaths.sys}/class/scsi_host/${basename(dirname(device))}/scan`;
  });
}

/** Whether the kernel supports iSCSI over TCP. */
export function hasTcpTransport(): boolean {
  return listSys('class/iscsi_transport').includes('tcp');
}
