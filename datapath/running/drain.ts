/**
 * Ends the requests of a guest before its toolstack removes its back ends. Otherwise blkback waits for them in dom0's only xenwatch
 * thread, and no VM of the host gets a device. XCP-ng's blkback also uses freed memory when a request ends after its back end.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { hasRequests } from '../block-device/back-ends.ts';
import { readXenstore } from '../block-device/xenstore.ts';
import { type ActivationRecord, listRecords } from '../disks/activation-state.ts';
import { isGuest } from '../disks/domains.ts';
import type { DiskDriver } from '../disks/driver.ts';
import { liftLimits } from '../disks/limits.ts';
import { letRequestsPass } from '../free-space/pause.ts';
import { listWrittenDisks } from '../free-space/written-disks.ts';
import { schemes } from '../schemes/index.ts';

/** A disk that one guest uses alone. The requests of a disk that several use may never end. */
export interface GuestDisk {
  readonly path: string;
  readonly domain: string;
  /** Always false for a disk without a block device. */
  hasRequests(): boolean;
  /** Lets requests pass the disk's limits for some seconds. */
  liftLimits(seconds: number): void;
  /** Lets the waiting requests pass, if the disk is paused. */
  letPass(): Promise<void>;
  /** Does nothing if the kernel itself serves the disk. */
  failRequests(): void;
}

/** Milliseconds between two checks. */
const interval = 50;
/** Checks in a row without a request. blkback takes the next requests from its ring only when it has answered some. */
const quietChecks = 3;
/** Seconds without limits. xenopsd has no hook for a migration that has failed. */
const unlimitedFor = 3_600;

/**
 * Pauses a VM, and returns when its disks have no requests. Does nothing if the VM has no disk of ours.
 *
 * @param timeout milliseconds after which the requests fail.
 */
export async function drainVm(uuid: string, timeout = 10_000, all = listGuestDisks()): Promise<void> {
  const disks = await unlimitVm(uuid, all);
  const { run } = await import('../../src/commands/run.ts');
  for (const domain of new Set(disks.map((disk) => disk.domain))) {
    await run('xl', ['pause', domain], { timeout: 10_000 }).catch((error: unknown) =>
      log('warning', `the VM ${uuid} can send more requests until its end: ${messageOf(error)}`),
    );
  }
  await Promise.all(disks.map((disk) => drain(disk, timeout)));
}

/**
 * Lifts the limits of a VM's disks, so that no requests wait when a migration or a suspend removes its back ends.
 *
 * @returns the VM's disks.
 */
export async function unlimitVm(uuid: string, all = listGuestDisks()): Promise<readonly GuestDisk[]> {
  const domains = [...new Set(all.map(({ domain }) => domain))];
  const vms = await readXenstore(domains.map((domain) => `/local/domain/${domain}/vm`));
  const disks = all.filter(({ domain }) => vms[domains.indexOf(domain)] === `/vm/${uuid}`);
  for (const disk of disks) disk.liftLimits(unlimitedFor);
  return disks;
}

async function drain(disk: GuestDisk, timeout: number): Promise<void> {
  const end = performance.now() + timeout;
  let isLate = false;
  let hasWarned = false;
  // xenopsd removes the back ends after a failure, too. So the requests must still end.
  const warn = (error: unknown): void => {
    if (!hasWarned) log('warning', `the disk ${disk.path} cannot complete its requests: ${messageOf(error)}`);
    hasWarned = true;
  };
  for (let quiet = 0; quiet < quietChecks; await sleep(isLate ? 10 * interval : interval)) {
    quiet = disk.hasRequests() ? 0 : quiet + 1;
    if (quiet > 0) continue;
    if (!isLate && performance.now() >= end) {
      isLate = true;
      log(
        'warning',
        `the VM of the disk ${disk.path} is forced off, and its storage does not answer its last requests`,
      );
    }
    if (isLate) disk.failRequests();
    else await disk.letPass().catch(warn);
  }
}

function listGuestDisks(): readonly GuestDisk[] {
  return schemes.flatMap((scheme) => scheme.withDriver(listOfDriver));
}

function listOfDriver<R extends ActivationRecord, Server>({
  isRecord,
  metersOf,
  failRequests,
}: DiskDriver<R, Server>): readonly GuestDisk[] {
  return listRecords(isRecord).flatMap(({ key, record }) => {
    const [domain = '', ...others] = record.domains;
    const { device } = metersOf(record);
    if (!isGuest(domain) || others.length > 0) return [];
    return {
      ...{ domain, path: record.path },
      hasRequests: () => device !== undefined && hasRequests(device),
      liftLimits: (seconds: number) => liftLimits(key, seconds),
      async letPass() {
        for (const disk of listWrittenDisks([key])) if (disk.isPaused()) await letRequestsPass(disk);
      },
      failRequests: () => failRequests?.(key, record),
    };
  });
}
