/** A guest: one client of a disk's NBD server, that stays connected and sees every error of its reads and writes. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';

/** Bytes that a guest reads and writes at once. */
export const guestBlock = 65_536;

export class Guest {
  readonly #process: ChildProcessWithoutNullStreams;
  #said = '';

  /** @param disk its server, as QEMU's tools name it. */
  constructor(disk: string, writes = true) {
    this.#process = spawn('qemu-io', [...(writes ? [] : ['-r']), '-f', 'raw', disk]);
    for (const stream of [this.#process.stdout, this.#process.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        this.#said += text;
      });
    }
  }

  /** Writes a block of one byte's value, or more of it, and has it flushed. */
  async write(byte: number, offset: number, length = guestBlock): Promise<void> {
    await this.#run(`write -P ${byte} ${offset} ${length}`, /wrote \d+\/\d+ bytes/);
    await this.#run('flush', /qemu-io> $/);
  }

  /** Gives a part of the disk back, which reads as zeros then. */
  async discard(offset: number, length: number): Promise<void> {
    await this.#run(`write -z -u ${offset} ${length}`, /wrote \d+\/\d+ bytes/);
    await this.#run('flush', /qemu-io> $/);
  }

  /** Trims a part, as fstrim does. Whole clusters read as zeros then. */
  async trim(offset: number, length: number): Promise<void> {
    for (let at = offset; at < offset + length; at += 1 << 30)
      await this.#run(`discard ${at} ${Math.min(1 << 30, offset + length - at)}`, /discard \d+\/\d+ bytes/);
    await this.#run('flush', /qemu-io> $/);
  }

  /** Makes sure that a block, or more, has one byte's value. */
  async expect(byte: number, offset: number, length = guestBlock): Promise<void> {
    await this.#run(`read -P ${byte} ${offset} ${length}`, /read \d+\/\d+ bytes/);
  }

  /** Ends the connection, if the disk has not ended it. */
  async leave(): Promise<void> {
    if (this.#hasEnded()) return;
    const ended = once(this.#process, 'exit');
    this.#process.stdin.end('quit\n');
    await ended;
  }

  #hasEnded(): boolean {
    return this.#process.exitCode !== null || this.#process.signalCode !== null;
  }

  async #run(command: string, done: RegExp): Promise<void> {
    await this.#prompt();
    this.#said = '';
    this.#process.stdin.write(`${command}\n`);
    await this.#prompt();
    if (!done.test(this.#said) || /fail|error/i.test(this.#said)) {
      throw new Error(`${command}: ${this.#said.trim()}`);
    }
  }

  async #prompt(): Promise<void> {
    while (!/qemu-io> $/.test(this.#said)) {
      if (this.#hasEnded()) throw new Error(`qemu-io ended: ${this.#said.trim()}`);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }
}
