/** A path of this host's kernel: a SCSI disk. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { basename } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { getSystemErrorMap } from 'node:util';
import { parseSense, type Transfer } from 'node-iscsi-initiator';
import { nativeFile } from '../../src/addon.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { listFolder, readText } from '../../src/proc.ts';
import type { LunPath, ScsiAnswer } from './lun-path.ts';

/** Milliseconds. In most cases, the kernel gives up earlier. */
const timeout = 8_000;
/** Bytes before an answer's sense data and data. */
const headLength = 12;

interface Waiting {
  readonly resolve: (answer: ScsiAnswer) => void;
  readonly reject: (error: Error) => void;
}

/**
 * Sends commands through a separate process, because that can hang with the disk. While an earlier command hangs,
 * others are refused.
 */
export class KernelPath implements LunPath {
  readonly name: string;
  readonly scsiId: string | undefined;
  readonly #device: string;
  #process: ChildProcessByStdio<Writable, Readable, null> | undefined;
  #received = Buffer.alloc(0);
  #waiting: Waiting | undefined;
  #turn: Promise<unknown> = Promise.resolve();

  /**
   * @param name that no later disk of the same device has.
   * @param device such as `/dev/sdb`.
   */
  constructor(name: string, device: string, scsiId?: string) {
    this.name = name;
    this.scsiId = scsiId;
    this.#device = device;
  }

  get isInUse(): boolean {
    const disk = `${hostPaths.sys}/block/${basename(this.#device)}`;
    // The kernel keeps writes for a lost target until it sets the disk offline.
    const isOffline = readText(`${disk}/device/state`)?.includes('offline') === true;
    return !isOffline && listFolder(`${disk}/holders`).length > 0;
  }

  async command(block: Uint8Array, transfer: Transfer = {}): Promise<ScsiAnswer> {
    const answer = this.#turn.then(() => this.#send(block, transfer));
    this.#turn = answer.catch(() => {});
    return await answer;
  }

  /** Ends the process, and waits until the disk is closed, unless the kernel blocks that. */
  async close(): Promise<void> {
    const child = this.#process;
    if (child === undefined) return;
    const over = new AbortController();
    const ended = once(child, 'close').then(() => over.abort());
    // Otherwise Node would exit here if it waits for nothing else.
    child.ref();
    child.stdin.end();
    await Promise.race([ended, sleep(timeout, undefined, { signal: over.signal }).catch(() => {})]);
    child.unref();
  }

  async #send(block: Uint8Array, { dataIn = 0, dataOut }: Transfer): Promise<ScsiAnswer> {
    if (this.#waiting !== undefined) throw new Error(`${this.#device} has not answered for long`);
    const child = this.#process ?? this.#start();
    const { promise, resolve, reject } = Promise.withResolvers<ScsiAnswer>();
    this.#waiting = { resolve, reject };
    const head = Buffer.alloc(8);
    head.writeUInt8(block.length, 0);
    head.writeUInt8(dataOut === undefined ? 0 : 1, 1);
    new Uint32Array(head.buffer, head.byteOffset + 4, 1)[0] = dataOut?.length ?? dataIn;
    child.stdin.write(Buffer.concat([head, block, dataOut ?? new Uint8Array()]));
    const timer = setTimeout(
      () => reject(new Error(`${this.#device} does not answer within ${timeout / 1000} s`)),
      timeout,
    );
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
    }
  }

  #start(): ChildProcessByStdio<Writable, Readable, null> {
    const child = spawn(nativeFile('scsi-command'), [this.#device], { stdio: ['pipe', 'pipe', 'ignore'] });
    this.#process = child;
    this.#received = Buffer.alloc(0);
    child.stdout.on('data', (bytes: Buffer) => this.#receive(bytes));
    child.stdin.on('error', () => {});
    child.once('error', (error) => this.#end(error));
    child.once('close', () => this.#end(new Error(`the process that speaks to ${this.#device} has ended`)));
    child.unref();
    return child;
  }

  #end(error: Error): void {
    this.#process = undefined;
    this.#waiting?.reject(error);
    this.#waiting = undefined;
  }

  #receive(bytes: Buffer): void {
    this.#received = Buffer.concat([this.#received, bytes]);
    if (this.#received.length < headLength) return;
    const received = this.#received;
    const [errno = 0] = new Int32Array(Uint8Array.from(received.subarray(0, 4)).buffer);
    const [length = 0] = new Uint32Array(Uint8Array.from(received.subarray(8, 12)).buffer);
    const dataAt = headLength + received.readUInt8(5);
    if (received.length < dataAt + length) return;
    this.#received = Buffer.alloc(0);
    const waiting = this.#waiting;
    this.#waiting = undefined;
    if (errno !== 0) {
      const [, words] = getSystemErrorMap().get(-errno) ?? ['', `errno ${errno}`];
      waiting?.reject(new Error(`${this.#device}: ${words}`));
      return;
    }
    waiting?.resolve({
      status: received.readUInt8(4),
      sense: parseSense(received.subarray(headLength, dataAt)),
      data: received.subarray(dataAt, dataAt + length),
    });
  }
}
