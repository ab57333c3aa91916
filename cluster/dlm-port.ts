/**
 * The port of this host's dlm. The kernel opens it for the first lockspace. That fails while the kernel still keeps a connection to a
 * host that has died (SCTP).
 */
import { writeFileSync } from 'node:fs';
import { run } from '../src/commands/run.ts';
import { log } from '../src/posix/log.ts';
import { readLines, readText } from '../src/proc.ts';
import { PluginError } from '../src/smapi/errors.ts';
import { waitUntil } from '../src/wait.ts';
import { defaultToken } from './configuration.ts';
import { tokenOf } from './corosync-conf.ts';
import { kernelLockspaces } from './dlm.ts';
import { hostFiles } from './host-files.ts';
import { timesOf } from './witness/times.ts';

/** DLM_PROTO_SCTP and DEFAULT_TCP_PORT in the kernel's fs/dlm/config.c. */
const sctp = '1';
const port = '21064';
/** The longest time between two attempts to reach a host, in milliseconds: Linux's default, and ours. */
const longest = 60_000;
const retryPause = 3_000;
const settings = '/proc/sys/net/sctp';

/**
 * Waits until the port is free, unless a lockspace uses it already.
 *
 * @throws PluginError `DlmPortBusy`.
 */
export async function freeDlmPort(): Promise<void> {
  const isNeeded = readText('/sys/kernel/config/dlm/cluster/protocol') === sctp;
  if (!isNeeded || kernelLockspaces().length > 0) return;
  await setRetries();
  // The kernel gives up a closing connection after five attempts (RFC 9260 section 9.2).
  if (await waitUntil(() => !isTaken(), { timeout: 6 * longest, every: 500 })) return;
  throw new PluginError(
    'DlmPortBusy',
    `SCTP port ${port}, which dlm needs, is in use on this host. Stop the program that uses it (/proc/net/sctp/assocs).`,
  );
}

/** dlm loses messages if a connection is aborted while corosync still waits for its host. So it gets twice the longest gap. */
function neededRetries(): number {
  const { gap } = timesOf(tokenOf(readText(hostFiles.corosyncConf) ?? '') ?? defaultToken);
  return Math.ceil((2 * gap) / retryPause);
}

/** A socket keeps the settings that it was made with. */
async function setRetries(): Promise<void> {
  try {
    await run('modprobe', ['sctp']);
    writeFileSync(`${settings}/rto_max`, String(retryPause));
    writeFileSync(`${settings}/association_max_retrans`, String(neededRetries()));
  } catch (error) {
    log('info', `dlm's connections keep the kernel's timeouts: ${(error as Error).message}`);
  }
}

/** False while dlm has connections that an older version has made. They end with the last lockspace of this host. */
export function outlivesGap(): boolean {
  return (
    kernelLockspaces().length === 0 ||
    Number(readText(`${settings}/association_max_retrans`)) >= neededRetries()
  );
}

/** The local port is in the twelfth column (net/sctp/proc.c). */
function isTaken(): boolean {
  return readLines('/proc/net/sctp/assocs').some((line) => line.trim().split(/\s+/)[11] === port);
}
