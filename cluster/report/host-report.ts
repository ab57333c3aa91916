/** The part of a report that one host collects. It never touches the filesystem of an SR, because that may hang. */
import { readDiskState } from '../../scsi/disks/sysfs.ts';
import { type LogLine, readLogLines } from '../../src/systemd/log-lines.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { readGuardedLuns } from '../guard/guarded-luns.ts';
import { decisionRecord } from '../monitor/decision-record.ts';
import { disksOf } from '../monitor/kernel-paths.ts';
import type { HostReport, ReportEvent } from '../pool/host-calls.ts';
import { withDisk } from '../reservations/index.ts';
import { hostBeside } from '../reservations/keys.ts';
import { clusterState } from '../status.ts';

/** The latest lines that a report has of each program, and the latest decisions. A talkative program must not displace the others. */
const [mostLines, mostDecisions] = [150, 200];
const programs = /^(?:gfs2-sr|corosync$|dlm_controld$|multipathd$|iscsid$)/;
const ofKernel =
  /gfs2|dlm|iscsi|connection\d|reservation|multipath|watchdog|I\/O error|link is|Out of memory|Linux version/i;

export async function reportHost(describeInstallation: () => Promise<string>): Promise<HostReport> {
  const began = Date.now();
  const missing: string[] = [];
  const orMissing = <T>(part: string, read: () => Promise<readonly T[]>): Promise<readonly T[]> =>
    read().catch((error: unknown) => {
      missing.push(`${part}: ${messageOf(error)}`);
      return [];
    });
  // The cluster comes first, because its daemons have timeouts.
  const cluster = await clusterState();
  const [installation, paths] = await Promise.all([describeInstallation(), orMissing('paths', listPaths)]);
  const events = [
    ...(await orMissing('decisions', listDecisions)),
    ...(await orMissing('logs', listLogLines)),
  ];
  return { clock: [began, Date.now()], installation, cluster, paths, events, missing };
}

async function listPaths(): Promise<readonly string[]> {
  const luns = [...readGuardedLuns()].map(async ([scsiId, own]) => {
    const lines = disksOf(scsiId).map(async (disk) => {
      const keys = await withDisk(`/dev/${disk.name}`, ({ registeredKeys }) => registeredKeys()).then(
        (found) =>
          found?.map((key) => `node ${hostBeside(own, key) ?? `of another cluster (${key})`}`).join(', ') ||
          'none',
        (error: unknown) => `unknown (${messageOf(error)})`,
      );
      return `LUN ${scsiId}, ${disk.name} (${disk.scsiAddress}): ${readDiskState(disk)}; registered: ${keys}`;
    });
    return lines.length === 0 ? [`LUN ${scsiId}: no path`] : await Promise.all(lines);
  });
  return (await Promise.all(luns)).flat();
}

async function listDecisions(): Promise<readonly ReportEvent[]> {
  return decisionRecord
    .read()
    .slice(-mostDecisions)
    .flatMap(({ at, began, ended, facts }) =>
      [...ended.map((sentence) => `Over: ${sentence}`), ...began].map((text, index, all) => ({
        ...{ at, tag: 'DECISION', text },
        ...(index === all.length - 1 ? { details: facts } : {}),
      })),
    );
}

async function listLogLines(): Promise<readonly LogLine[]> {
  const lines = await readLogLines((tag, text) =>
    tag === 'kernel' ? ofKernel.test(text) : programs.test(tag),
  );
  return [...Map.groupBy(lines, ({ tag }) => tag).values()].flatMap((ofProgram) =>
    ofProgram.slice(-mostLines),
  );
}
