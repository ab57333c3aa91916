/** Prepares open-iscsi on this host: the kernel module, the daemon, and the daemon's configuration. */
import { readFileSync, statSync } from 'node:fs';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { followLog, logOf } from '../../src/systemd/logs.ts';
import { attempt, run } from '../disks/host-command.ts';
import { withRecords } from './locks.ts';
import { hasTcpTransport } from './sysfs.ts';

const configuration = '/etc/iscsi/iscsid.conf';
const unit = 'iscsid.service';

/**
 * Prepares this host for logins: loads the kernel module, starts the daemon, and makes it refuse a logout
 * while a disk is mounted.
 *
 * @throws PluginError `InitiatorMissing` with the package to install or the service to start.
 */
export async function prepareInitiator(): Promise<void> {
  await loadTransport();
  if (!isListening()) await startDaemon();
  await withRecords(ensureSafeLogout);
}

async function loadTransport(): Promise<void> {
  if (hasTcpTransport()) return;
  const { output } = await attempt('modprobe', ['iscsi_tcp']);
  if (hasTcpTransport()) return;
  throw new PluginError(
    'InitiatorMissing',
    `This host's kernel has no iSCSI initiator (${output || 'modprobe iscsi_tcp changed nothing'}); install the kernel's module iscsi_tcp.`,
  );
}

/** Whether iscsid listens for iscsiadm, or systemd listens for it. */
function isListening(): boolean {
  return readFileSync('/proc/net/unix', 'utf8').includes('@ISCSIADM_ABSTRACT_NAMESPACE');
}

async function startDaemon(): Promise<void> {
  const quoteLog = followLog(unit);
  const { output } = await attempt('systemctl', ['start', unit]);
  if (isListening()) return;
  throw new PluginError(
    'InitiatorMissing',
    `iscsid does not run on this host and cannot be started (${output || `${unit} ended at once`}); install open-iscsi and see ${logOf(unit)}.${await quoteLog()}`,
  );
}

/**
 * Makes iscsid refuse to log out of a mounted disk, because the lost disk would force a reset of this host.
 * An admin's own setting stays.
 */
async function ensureSafeLogout(): Promise<void> {
  let text: string;
  try {
    text = readFileSync(configuration, 'utf8');
  } catch (error) {
    log('warning', `${configuration} cannot be read (${(error as NodeJS.ErrnoException).code}).`);
    return;
  }
  const decided = /^[ \t]*iscsid\.safe_logout[ \t]*=[ \t]*(\S+)/m.exec(text)?.[1];
  if (decided !== undefined) {
    if (decided !== 'Yes') log('warning', `${configuration} allows to log out of mounted disks.`);
    return;
  }
  const added = '# gfs2-iscsi-sr: never log out of a mounted disk.\niscsid.safe_logout = Yes\n';
  const separator = text === '' || text.endsWith('\n') ? '' : '\n';
  writeFileAtomically(configuration, `${text}${separator}${added}`, statSync(configuration).mode & 0o777);
  // iscsid reads the file only at its start. A restart does not end sessions, because they belong to the
  // kernel.
  await run('systemctl', ['try-restart', unit], { timeout: 30_000 });
}
