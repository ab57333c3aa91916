/** The kernel's NBD devices as files in a folder, which several processes can share. */
import { existsSync, mkdirSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NbdKernel } from '../../datapath/nbd/kernel.ts';
import { linkTarget } from '../../src/proc.ts';

export class FakeNbdKernel implements NbdKernel {
  /** As Linux 4.19. */
  readonly mostConnections = 256;
  /** How often the kernel was asked. */
  questions = 0;
  readonly #folder: string;

  /** @param devices the module's `nbds_max`. */
  constructor(folder: string, devices = 0) {
    this.#folder = folder;
    for (let number = 0; number < devices; number++) this.make(number);
  }

  exists(number: number): boolean {
    return existsSync(this.#file(number, ''));
  }

  clientOf(number: number): string | undefined {
    return linkTarget(this.#file(number, 'pid'));
  }

  make(number: number): void {
    mkdirSync(this.#file(number, ''), { recursive: true });
  }

  connect(number: number): boolean {
    this.make(number);
    if (existsSync(this.#file(number, 'open'))) return false;
    try {
      symlinkSync(String(process.pid), this.#file(number, 'pid'));
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
      throw error;
    }
  }

  /** Fails if another process has connected the device. */
  disconnect(number: number): void {
    const file = this.#file(number, 'pid');
    if (readlinkSync(file) !== String(process.pid)) throw new Error(`nbd${number} is of another process`);
    rmSync(file);
  }

  /** A process keeps a device open. */
  open(number: number): void {
    this.make(number);
    writeFileSync(this.#file(number, 'open'), '');
  }

  /**
   * Connects a device as xapi does: the first one without a client, up to the first missing one.
   *
   * @returns undefined if xapi would have to wait.
   */
  connectForXapi(): number | undefined {
    for (let number = 0; number < 1_000 && this.exists(number); number++) {
      if (this.clientOf(number) === undefined) return this.connect(number) ? number : undefined;
    }
    return undefined;
  }

  #file(number: number, name: string): string {
    this.questions++;
    return join(this.#folder, `nbd${number}`, name);
  }
}
