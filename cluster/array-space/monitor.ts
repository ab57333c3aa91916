/**
 * Monitors the free space of thin-provisioned arrays, and records it for other programs of this host. These pause disks before an array is
 * full. A full array would refuse writes of gfs2, and gfs2 would then withdraw on this host.
 */

import {
  type ArraySpace,
  forgetArraySpace,
  listArraySpaces,
  noteArraySpace,
  readArraySpace,
} from '../../src/array-space.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { rest } from '../../src/wait.ts';
import type { LunPath } from '../reservations/index.ts';
import { askSpace, findThresholdSet } from './ask.ts';
import type { MountedLun, ScsiDisk } from './mounted-luns.ts';
import { pollInterval, spaceLeft, updateRefusal } from './space-left.ts';

export interface ClosablePath extends LunPath {
  close(): Promise<void>;
}

/** A message of a thin-provisioned array about its space. */
export type SpaceEvent =
  /** The array warns that little space is left. The value is the address of the SCSI disk, such as `3:0:0:1`. */
  | { readonly lowOnSpace: string }
  /** The array is full, and has refused a write. The value is the name of the disk, such as `sdb`. */
  | { readonly refusedBy: string };

/** The monitor's interface to its host. */
export interface ArraySpaceHost {
  luns(): readonly MountedLun[];
  openPath(disk: ScsiDisk): ClosablePath;
  /** Suspends this host's writes to a LUN, if they are not suspended yet. `device` is the mounted device. */
  suspend(device: string): Promise<void>;
  /** Resumes suspended writes, unless there is another reason to suspend them. */
  resume(device: string): Promise<void>;
}

/** Milliseconds between two polls, and until the next request to a LUN that has not answered. */
const pause = 1_000;
const pauseAfterFailure = 10_000;
/** For how long a warning of an array counts. */
const warningLasts = 24 * 3_600_000;

/** The state of a LUN. Times are monotonic. */
interface Known {
  name: string;
  /** The unit in which the array reports space; `none` if it does not report space. Undefined until it has answered. */
  thresholdSet: number | 'none' | undefined;
  /** Bytes, as the array last answered. */
  free: number | undefined;
  warnedAt: number;
  askAt: number;
  isAsking: boolean;
  /** Set while writes are suspended. */
  refusal: ArraySpace['refusal'];
  /** Whether the host has suspended or resumed its writes accordingly. */
  isApplied: boolean;
  isApplying: boolean;
}

export class ArraySpaceMonitor {
  readonly #host: ArraySpaceHost;
  readonly #known = new Map<string, Known>();
  /** By the addresses of their disks. */
  readonly #paths = new Map<string, ClosablePath>();

  constructor(host: ArraySpaceHost) {
    this.#host = host;
  }

  async follow(signal: AbortSignal): Promise<void> {
    let said = '';
    while (!signal.aborted) {
      try {
        this.poll();
        said = '';
      } catch (error) {
        // The monitor's other tasks must not end with this one.
        const { message } = error as Error;
        if (message !== said) log('error', `The space of arrays cannot be followed: ${message}`);
        said = message;
      }
      await rest(pause, signal);
    }
    await Promise.all([...this.#paths.values()].map((path) => path.close()));
  }

  /** Sends requests to all arrays that are due. Does not wait for the answers. */
  poll(): void {
    const luns = this.#host.luns();
    for (const lun of luns) {
      const known = this.#knownOf(lun);
      if (!known.isAsking && performance.now() >= known.askAt) void this.ask(lun);
      // The other monitor may have resumed writes just as the array refused one.
      if (known.refusal !== undefined || !known.isApplied) void this.#applyRefusal(lun, known);
    }
    const isMounted = (device: string): boolean => luns.some((lun) => lun.device === device);
    for (const device of listArraySpaces()) if (!isMounted(device)) forgetArraySpace(device);
    for (const device of this.#known.keys()) if (!isMounted(device)) this.#known.delete(device);
    const addresses = new Set(luns.flatMap(({ disks }) => disks.map(({ address }) => address)));
    for (const [address, path] of this.#paths) {
      if (addresses.has(address)) continue;
      this.#paths.delete(address);
      void path.close();
    }
  }

  /** Requests the space of a LUN, on the first path that answers. Without an answer, the last one remains valid. */
  async ask(lun: MountedLun): Promise<void> {
    const known = this.#knownOf(lun);
    known.isAsking = true;
    known.askAt = performance.now() + pauseAfterFailure;
    // After a refused write, zeros are the base for a later increase, also if the array has never reported more.
    let atLeast = known.free;
    for (const disk of lun.disks) {
      try {
        const path = this.#paths.get(disk.address) ?? this.#host.openPath(disk);
        this.#paths.set(disk.address, path);
        known.thresholdSet ??= (await findThresholdSet(path)) ?? 'none';
        const { thresholdSet } = known;
        const reported = thresholdSet === 'none' ? undefined : await askSpace(path, thresholdSet);
        known.free = reported && spaceLeft(reported, known.free !== undefined);
        atLeast = reported && spaceLeft(reported, true);
        if (thresholdSet === 'none') await path.close();
        known.askAt = performance.now() + pollInterval(known.free);
        break;
      } catch {
        // The next path may work. Other programs report errors of paths.
      }
    }
    known.isAsking = false;
    if (known.refusal !== undefined) {
      known.refusal = updateRefusal(known.refusal, atLeast);
      if (known.refusal === undefined) {
        known.isApplied = false;
        log('warning', `The array has space for the LUN ${known.name} again. This host resumes its writes.`);
      }
    }
    this.#note(lun, known);
  }

  handle(event: SpaceEvent): void {
    const isBelow = ({ name, address }: ScsiDisk): boolean =>
      'lowOnSpace' in event ? address === event.lowOnSpace : name === event.refusedBy;
    const lun = this.#host.luns().find(({ disks }) => disks.some(isBelow));
    if (lun === undefined) return;
    if ('lowOnSpace' in event) this.#warn(lun);
    else this.#refuse(lun);
  }

  /** Resumes writes to a LUN on an administrator's request, because some arrays do not report that they have space again. */
  resume(device: string): void {
    const lun = this.#host.luns().find((mounted) => mounted.device === device);
    const known = lun && this.#knownOf(lun);
    if (known?.refusal === undefined)
      throw new PluginError('NotSuspended', 'This host has not suspended its writes to the LUN.');
    log('warning', `An admin resumes the writes of this host to the LUN ${known.name}.`);
    known.refusal = undefined;
    known.isApplied = false;
    this.#note(lun as MountedLun, known);
  }

  /** The array's space has reached the threshold that its administrators have set. */
  #warn(lun: MountedLun): void {
    const known = this.#knownOf(lun);
    log('warning', `The array reports that little space is left for the LUN ${known.name}.`);
    known.warnedAt = performance.now();
    known.askAt = 0;
    this.#note(lun, known);
  }

  /** Suspends all writes to a LUN after the array has refused one. gfs2 would withdraw on this host if its own writes were refused. */
  #refuse(lun: MountedLun): void {
    const known = this.#knownOf(lun);
    if (known.refusal !== undefined) return;
    known.refusal = { lowest: known.free };
    known.askAt = 0;
    void this.#applyRefusal(lun, known);
    this.#note(lun, known);
    log(
      'error',
      `The array has refused a write to the LUN ${known.name}, because its pool is full. This host suspends its writes.`,
    );
  }

  /** Suspends writes while the array refuses them, and resumes them afterwards. */
  async #applyRefusal({ device }: MountedLun, known: Known): Promise<void> {
    // A suspension waits for running requests, so it can take longer than a poll.
    if (known.isApplying) return;
    known.isApplying = true;
    const change = known.refusal === undefined ? 'resume' : 'suspend';
    try {
      await this.#host[change](device);
      known.isApplied = change === (known.refusal === undefined ? 'resume' : 'suspend');
    } catch (error) {
      const { message } = error as Error;
      log('error', `This host could not ${change} its writes to the LUN ${known.name}: ${message}`);
    }
    known.isApplying = false;
  }

  #knownOf({ device, name }: MountedLun): Known {
    const known = this.#known.get(device);
    if (known !== undefined) {
      known.name = name ?? known.name;
      return known;
    }
    // The monitor may have restarted. The array's last answer counts until the next one.
    const noted = readArraySpace(device);
    const before = name === undefined || noted?.lun === name ? noted : undefined;
    const begun: Known = {
      name: name ?? before?.lun ?? device,
      thresholdSet: undefined,
      // A refusal's 0 may come from an array that does not count.
      free: before?.refusal === undefined ? before?.free : before.refusal.lowest || undefined,
      warnedAt: before?.isLow === true ? performance.now() : Number.NEGATIVE_INFINITY,
      askAt: 0,
      isAsking: false,
      refusal: before?.refusal,
      // An earlier monitor may have died before it has suspended or resumed writes.
      isApplied: false,
      isApplying: false,
    };
    this.#known.set(device, begun);
    return begun;
  }

  #note({ device }: MountedLun, { name, free, warnedAt, refusal }: Known): void {
    const isLow = performance.now() - warnedAt < warningLasts;
    try {
      // While writes are suspended, disks are paused too, so that gfs2 writes first when they resume.
      if (refusal !== undefined) noteArraySpace(device, { lun: name, free: 0, isLow, refusal });
      else if (free === undefined && !isLow) forgetArraySpace(device);
      else noteArraySpace(device, { lun: name, free, isLow });
    } catch (error) {
      log('error', `The space of the LUN ${name} cannot be noted: ${(error as Error).message}`);
    }
  }
}
