/** A fake LUN that follows the rules of SPC-4 for reservations. */
import type { LunPath, ScsiAnswer } from '../../cluster/reservations/index.ts';

const nobody = '0'.repeat(16);
const capacity = 16 << 20;
const nothing = new Uint8Array();
const actionNames = [
  'REGISTER',
  'RESERVE',
  'RELEASE',
  'CLEAR',
  'PREEMPT',
  'PREEMPT AND ABORT',
  'REGISTER AND IGNORE',
];

/** An answer with sense data. */
export function check(key: number, asc: number, ascq = 0): ScsiAnswer {
  return { status: 2, sense: { key, asc, ascq }, data: nothing };
}

export class FakeLun {
  /** Its T10 vendor id, without the type digit of udev. */
  readonly designator: string;
  /** The key of each path. */
  readonly keys = new Map<string, string>();
  /** The service actions that it has received. */
  readonly asked: number[] = [];
  blockSize = 4096;
  /** The highest number of registrations. */
  room = Number.POSITIVE_INFINITY;
  /** Whether it can keep registrations through a power loss. */
  hasAptpl = true;
  /** Whether it has forgotten registrations that it had promised to keep. */
  hasBrokenPromise = false;
  /** Whether the pool of its thin array is full. */
  isFull = false;
  /** Whether a write to an allocated block needs no space. */
  overwritesInPlace = true;
  /** Receives a description of each command that changes registrations or the reservation. */
  onChange: ((text: string) => void) | undefined;
  /** The registration that holds the reservation. */
  #holder: string | undefined;
  #keeps = false;
  #generation = 0;
  /** The blocks that were written, by their numbers. */
  readonly #blocks = new Map<number, Uint8Array>();
  /** How often the queued commands of each registration were aborted, and those of all. */
  readonly #aborts = new Map<string, number>();
  #restarts = 0;

  constructor(designator = 'fake') {
    this.designator = designator;
  }

  /** Forgets all registrations unless it was told to keep them. */
  losePower(): void {
    this.#restarts += 1;
    if (!this.#keeps) this.forget();
  }

  /** Queues a command. Returns a function that tells whether it is still queued. */
  queue(registration: string): () => boolean {
    const [aborts, restarts] = [this.#aborts.get(registration), this.#restarts];
    return () => this.#aborts.get(registration) === aborts && this.#restarts === restarts;
  }

  get isReserved(): boolean {
    return this.#holder !== undefined;
  }

  /** Whether a path with this registration may write. */
  takesWrite(registration: string): boolean {
    return this.#holder === undefined || this.keys.has(registration);
  }

  /** Forgets all registrations, as after a failover to a controller without them. */
  forget(): void {
    this.#restarts += 1;
    this.hasBrokenPromise ||= this.#keeps;
    this.keys.clear();
    this.#holder = undefined;
  }

  answer(path: string, block: Uint8Array, dataOut: Uint8Array = nothing): ScsiAnswer {
    const [operation = 0, second = 0] = block;
    switch (operation) {
      case 0x12: {
        const { length } = this.designator;
        return {
          status: 0,
          data: Buffer.from([0, 0x83, 0, 4 + length, 2, 1, 0, length, ...Buffer.from(this.designator)]),
        };
      }
      case 0x5e:
        if (second === 2)
          return {
            status: 0,
            data: Buffer.from([0, 8, Number(this.hasAptpl), Number(this.#keeps), 0, 0, 0, 0]),
          };
        return { status: 0, data: second === 0 ? this.#describeKeys() : this.#describeHolder() };
      case 0x5f: {
        const answer = this.#change(path, second & 31, Buffer.from(dataOut));
        const keys = [...this.keys.values()].map((key) => key.slice(-1)).sort();
        this.onChange?.(`${path}: ${actionNames[second & 31]}, status ${answer.status}, hosts ${keys}`);
        return answer;
      }
      case 0x9e: {
        const data = Buffer.alloc(32);
        data.writeUInt32BE(capacity / this.blockSize - 1, 4);
        data.writeUInt32BE(this.blockSize, 8);
        return { status: 0, data };
      }
      case 0x88:
        return { status: 0, data: this.#read(Buffer.from(block)) };
      case 0x8a:
        return this.takesWrite(path)
          ? this.#write(Buffer.from(block), dataOut)
          : { status: 0x18, data: nothing };
      default:
        return check(5, 0x20);
    }
  }

  #read(command: Buffer): Uint8Array {
    const [first, count] = [command.readUInt32BE(6), command.readUInt32BE(10)];
    const data = Buffer.alloc(count * this.blockSize);
    for (const [number, bytes] of this.#blocks)
      if (number >= first && number < first + count) data.set(bytes, (number - first) * this.blockSize);
    return data;
  }

  #write(command: Buffer, data: Uint8Array): ScsiAnswer {
    const [first, { blockSize }] = [command.readUInt32BE(6), this];
    if (this.isFull && !(this.overwritesInPlace && this.#blocks.has(first))) return check(7, 0x27, 7);
    for (let at = 0; at < data.length; at += blockSize)
      this.#blocks.set(first + at / blockSize, data.subarray(at, at + blockSize));
    return { status: 0, data: nothing };
  }

  #change(path: string, action: number, parameters: Buffer): ScsiAnswer {
    const [key, other] = [parameters.toString('hex', 0, 8), parameters.toString('hex', 8, 16)];
    this.asked.push(action);
    if (action === 0 || action === 6) {
      if (action === 0 && (this.keys.get(path) ?? nobody) !== key) return { status: 0x18, data: nothing };
      if (other !== nobody && !this.keys.has(path) && this.keys.size >= this.room) return check(5, 0x55, 4);
      const keeps = (parameters[20] ?? 0) % 2 === 1;
      if (keeps && !this.hasAptpl) return check(5, 0x26);
      this.#keeps = keeps;
      if (other !== nobody) this.keys.set(path, other);
      else {
        this.keys.delete(path);
        if (this.#holder === path) this.#holder = undefined;
      }
      this.#generation += 1;
      return { status: 0, data: nothing };
    }
    if (!this.keys.has(path)) return { status: 0x18, data: nothing };
    if (action === 1) this.#holder ??= path;
    else {
      for (const [name, each] of this.keys) {
        if (each !== other) continue;
        this.keys.delete(name);
        if (action === 5) this.#aborts.set(name, (this.#aborts.get(name) ?? 0) + 1);
      }
      // The path that preempts the holder becomes the holder.
      if (this.#holder !== undefined && !this.keys.has(this.#holder)) this.#holder = path;
    }
    return { status: 0, data: nothing };
  }

  #describeKeys(): Uint8Array {
    const head = Buffer.alloc(8);
    head.writeUInt32BE(this.#generation, 0);
    head.writeUInt32BE(8 * this.keys.size, 4);
    return Buffer.concat([head, Buffer.from([...this.keys.values()].join(''), 'hex')]);
  }

  #describeHolder(): Uint8Array {
    const length = this.#holder === undefined ? 0 : 16;
    const head = Buffer.from([0, 0, 0, 0, 0, 0, 0, length]);
    const key = this.keys.get(this.#holder ?? '') ?? '';
    return Buffer.concat([head, Buffer.from(`${key}${'00'.repeat(5)}05`, 'hex')], 8 + length);
  }
}

/** A path to a fake LUN. */
export class FakePath implements LunPath {
  readonly isInUse = true;
  readonly name: string;
  readonly scsiId: string;
  /** The array can give the path's LUN number to another LUN. */
  lun: FakeLun;
  readonly #registration: string;
  /** Returns an answer of the port itself, if it has one. */
  says: (action: number) => ScsiAnswer | undefined = () => undefined;

  /** @param registration another path's name, if the array keeps one registration for both. */
  constructor(name: string, lun: FakeLun, registration = name) {
    this.name = name;
    this.scsiId = `1${lun.designator}`;
    this.lun = lun;
    this.#registration = registration;
  }

  async command(block: Uint8Array, { dataOut }: { readonly dataOut?: Uint8Array } = {}): Promise<ScsiAnswer> {
    const action = block[0] === 0x5f ? (block[1] ?? 0) & 31 : -1;
    return this.says(action) ?? this.lun.answer(this.#registration, block, dataOut);
  }
}
