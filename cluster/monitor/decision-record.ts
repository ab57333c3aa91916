/** The monitor's last decisions, as lines of JSON on the host's own disk. They outlive a reset. The monitor never waits for that disk. */
import { constants, readFileSync } from 'node:fs';
import { type FileHandle, mkdir, open, rename } from 'node:fs/promises';
import { hostPaths } from '../../src/host-paths.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';
import type { Account } from '../witness/account.ts';

export interface RecordedDecision extends Account {
  /** Milliseconds since 1970. */
  readonly at: number;
}

/** Bytes of a file, after which it replaces the older one. Also the limit for lines that wait for the disk. */
const limit = 256 * 1024;
const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND | constants.O_DSYNC;

export class DecisionRecord implements AsyncDisposable {
  readonly #folder: string;
  #file: FileHandle | undefined;
  #waiting = '';
  #writing: Promise<void> | undefined;

  constructor(folder = hostPaths.state) {
    this.#folder = folder;
  }

  get #path(): string {
    return `${this.#folder}/decisions`;
  }

  /** Resolves when the line is on the disk. Only logs a failure. */
  add(account: Account): Promise<void> {
    this.#waiting = `${this.#waiting}${lineOf(account)}`.slice(-limit);
    this.#writing ??= this.#writeWaiting();
    return this.#writing;
  }

  /** Hands a line to the kernel at once, for a process that will not return to its event loop. */
  addLast(account: Account): void {
    void this.#file?.write(`${this.#waiting}${lineOf(account)}`).catch(() => {});
    this.#waiting = '';
  }

  async #writeWaiting(): Promise<void> {
    try {
      for (await this.#open(); this.#waiting !== ''; await this.#open()) {
        const text = this.#waiting;
        this.#waiting = '';
        await this.#file?.appendFile(text);
      }
    } catch (error) {
      log('warning', `the monitor's decisions are not recorded: ${messageOf(error)}`);
    }
    this.#writing = undefined;
  }

  /** Opens a new file if the current one is full, or was removed. */
  async #open(): Promise<void> {
    const before = this.#file;
    const { size = 0, nlink = 0 } = (await before?.stat()) ?? {};
    if (nlink > 0 && size < limit) return;
    if (nlink > 0) await rename(this.#path, `${this.#path}.1`);
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    this.#file = await open(this.#path, flags, 0o600);
    await before?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writing;
    await this.#file?.close();
  }

  /** Reads all decisions, the oldest first. Skips a line that a power cut has torn. */
  read(): readonly RecordedDecision[] {
    return [`${this.#path}.1`, this.#path].flatMap(readLines).flatMap((line) => {
      try {
        return JSON.parse(line) as RecordedDecision;
      } catch {
        return [];
      }
    });
  }
}

/** The line break comes first, because the last line before a power cut can be incomplete. */
function lineOf(account: Account): string {
  return `\n${JSON.stringify({ at: Date.now(), ...account })}`;
}

function readLines(file: string): readonly string[] {
  try {
    return readFileSync(file, 'utf8').replaceAll('\0', '').split('\n');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

/** The record of this host. */
export const decisionRecord = new DecisionRecord();
