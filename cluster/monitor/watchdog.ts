/** The host's watchdog. It resets a host that hangs. */
import { closeSync, constants, existsSync, openSync, rmSync, statSync, writeSync } from 'node:fs';
import { run } from '../../src/commands/run.ts';
import { posix } from '../../src/posix/index.ts';
import { log } from '../../src/posix/log.ts';
import { type LeaseState, watchdogTimeout } from '../ha/lease.ts';

const device = '/dev/watchdog';

/** The shortest and the longest timeout, in seconds. */
type Range = readonly [least: number, most: number];
/** Some drivers have 10 s by default (ipmi_watchdog), which a busy host can miss. */
const usual: Range = [30, 2 ** 31 - 1];
const forLease: Range = [watchdogTimeout, watchdogTimeout];
/** Seconds by which a driver may round the timeout for a lease. */
const rounding = 4;

/** A watchdog that this process feeds. If there is none, or another program uses it (systemd), this host can only reset itself. */
export class Watchdog {
  #fd: number | undefined;
  #range: Range | undefined;
  /** Whether it runs although the device is closed. */
  #isAbandoned = false;
  #said = false;
  #driver: 'untried' | 'loading' | 'tried' = 'untried';

  /** Feeds it, lets it run out, or switches it off. */
  update(lease: LeaseState, hasLuns: boolean): void {
    try {
      if (lease === 'ended') this.#abandon();
      else if (lease === 'valid') this.#feed(forLease);
      else if (hasLuns) this.#feed(usual);
      else this.#switchOff();
    } catch (error) {
      if (this.#driver === 'loading') return;
      if (!this.#said) log('info', `no watchdog is used: ${(error as Error).message}`);
      this.#said = true;
    }
  }

  /** Rejects unless a watchdog runs with the timeout of a lease. */
  async startForLease(): Promise<void> {
    // Earlier versions left a plain file on hosts without a watchdog. The kernel would not replace it by the device.
    if (statSync(device, { throwIfNoEntry: false })?.isFile()) {
      this.#close();
      rmSync(device);
    }
    await loadXenDriver();
    const seconds = this.#setTimeout(forLease);
    if (Math.abs(seconds - watchdogTimeout) > rounding)
      throw new Error(`its driver has no timeout of ${watchdogTimeout} s`);
  }

  /** Tries once to get a watchdog on a host that has none. */
  loadDriver(): void {
    if (this.#driver !== 'untried') return;
    this.#driver = 'loading';
    void loadXenDriver()
      .catch(({ message }: Error) => log('warning', `this host has no watchdog: ${message}`))
      .finally(() => {
        this.#driver = 'tried';
      });
  }

  #open(): number {
    // Without O_CREAT, because a plain file would hide that there is no watchdog.
    this.#fd ??= openSync(device, constants.O_WRONLY);
    this.#isAbandoned = false;
    return this.#fd;
  }

  #setTimeout(range: Range): number {
    const seconds = posix().giveWatchdogTime(this.#open(), ...range);
    this.#range = range;
    if (seconds > 0 && seconds < range[0])
      log(
        'warning',
        `the watchdog resets this host after ${seconds} s without a sign of life; its driver does not support a longer timeout`,
      );
    return seconds;
  }

  #feed(range: Range): void {
    if (range !== this.#range) this.#setTimeout(range);
    writeSync(this.#open(), '\n');
  }

  /** The kernel feeds it when the device is closed. So that happens now, and not when this process ends. */
  #abandon(): void {
    this.#close();
    this.#isAbandoned = true;
  }

  #switchOff(): void {
    if (this.#fd === undefined && !this.#isAbandoned) return;
    // Linux, Documentation/watchdog/watchdog-api.rst: without this letter, it stays on after the close.
    writeSync(this.#open(), 'V');
    this.#close();
  }

  #close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
    this.#range = undefined;
  }
}

/** XCP-ng does not load the driver of Xen's watchdog by itself. */
async function loadXenDriver(): Promise<void> {
  if (!existsSync(device) && existsSync('/proc/xen/capabilities')) await run('modprobe', ['xen_wdt']);
}
