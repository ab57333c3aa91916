/** Hosts that all want the same disk, and add to one row of numbered blocks when they have it. */
import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { blockSize } from '../on-host/blocks.ts';
import { eventually } from './eventually.ts';
import type { Host } from './host.ts';
import { programCommand, putProgram } from './on-host.ts';
import { CallFailed, type Volume } from './smapi.ts';
import { activate } from './sr.ts';

/** Blocks on the disk, after which the row goes on at its start: 1 MiB. */
const room = 256;
/** Blocks that a host adds before it gives the disk up. */
const shortTurn = 40;
/** More than it can add while a scenario looks. */
const longTurn = 100_000;

/** A block that a host has said to be on the medium. */
export interface Added {
  readonly number: number;
  readonly host: string;
  /** Date.now() of its arrival here. */
  readonly time: number;
}

/** A host that wants the disk, from one start of it to its loss. */
interface Racer {
  readonly host: Host;
  isLost: boolean;
  hadTurn: boolean;
}

/** A racer that has the disk. */
interface Turn {
  readonly racer: Racer;
  readonly isLong: boolean;
  added: number;
}

export class Race {
  readonly added: Added[] = [];
  /** What hosts were told that did not get the disk. */
  readonly refusals: string[] = [];
  readonly #volume: Volume;
  readonly #running = new Map<Racer, Promise<void>>();
  #turn: Turn | undefined;
  #isLong = false;
  #isOver = false;
  #failure: { readonly error: unknown } | undefined;

  constructor(volume: Volume) {
    this.#volume = volume;
  }

  /** Has a host want the disk from now on. */
  async join(host: Host): Promise<void> {
    await putProgram(host, 'append-records');
    const racer: Racer = { host, isLost: false, hadTurn: false };
    this.#running.set(
      racer,
      this.#run(racer).catch((error: unknown) => {
        if (!racer.isLost) this.#failure ??= { error };
      }),
    );
  }

  /** Waits until there are some more blocks of some hosts. */
  async more(blocks: number, within: number, hosts?: readonly Host[]): Promise<void> {
    const names = hosts?.map(({ name }) => name);
    const from = this.added.length;
    await eventually(`${blocks} more blocks`, { within, every: 0.2 }, async () => {
      if (this.#failure !== undefined) return;
      const count = this.added.slice(from).filter(({ host }) => names?.includes(host) ?? true).length;
      assert(count >= blocks, `${count}`);
    });
    this.#throwFailure();
  }

  /** Has whoever gets the disk next keep it, and gives that host, which is about to be lost, when it writes. */
  async chooseVictim(): Promise<Host> {
    this.#isLong = true;
    const turn = await eventually('a host that keeps the disk', { within: 180, every: 0.2 }, async () => {
      const now = this.#turn;
      assert(this.#failure !== undefined || (now?.isLong === true && now.added >= shortTurn));
      return now;
    });
    this.#throwFailure();
    assert(turn !== undefined);
    this.#isLong = false;
    turn.racer.isLost = true;
    return turn.racer.host;
  }

  /** Ends it after the turn under way. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all([...this.#running].map(([{ isLost }, ended]) => (isLost ? undefined : ended)));
    this.#throwFailure();
  }

  /**
   * Fails where two hosts have written the same number, which they do when both have the disk, or when one does not see
   * what the other one wrote. A number that nobody acknowledged was on its way when its host was lost.
   *
   * @param losses how many hosts were lost while they wrote.
   */
  check(losses: number): string {
    const writers = new Map<number, string>();
    for (const { number, host } of this.added) {
      const other = writers.get(number);
      assert(other === undefined, `block ${number} was written by ${other}, and again by ${host}`);
      writers.set(number, host);
    }
    const last = Math.max(...writers.keys());
    const missing = last + 1 - writers.size;
    assert(missing <= losses, `${missing} blocks of ${last + 1} were acknowledged by nobody`);
    const shares = [...new Set(writers.values())].map(
      (name) => `${name} ${[...writers.values()].filter((each) => each === name).length}`,
    );
    return `${writers.size} blocks, each written once: ${shares.join(', ')}`;
  }

  async #run(racer: Racer): Promise<void> {
    const { host } = racer;
    while (!this.#isOver && !racer.isLost) {
      const disk = await activate(host, this.#volume).catch((error: unknown) => {
        if (!(error instanceof CallFailed)) throw error;
        this.refusals.push(error.sentence);
      });
      if (disk !== undefined) {
        await this.#write(racer, disk.device);
        await disk.deactivate();
        racer.hadTurn = true;
        await this.#waitForNewRacers();
      }
      // Who just had it lets others try.
      await sleep(disk === undefined ? 200 : 1_500);
    }
  }

  /** The lock of a disk has no queue. Without this pause, a new racer can lose every try for minutes. */
  async #waitForNewRacers(): Promise<void> {
    while (!this.#isOver && [...this.#running.keys()].some(({ hadTurn, isLost }) => !hadTurn && !isLost))
      await sleep(200);
  }

  async #write(racer: Racer, device: string): Promise<void> {
    const { host } = racer;
    const turn: Turn = { racer, isLong: this.#isLong, added: 0 };
    this.#turn = turn;
    const count = turn.isLong ? longTurn : shortTurn;
    await host.exec(
      [
        'bash',
        '-euo',
        'pipefail',
        '-c',
        'dd if="$1" bs="$2" count=1 iflag=direct,fullblock status=none | (shift 2; exec "$@")',
        'sh',
        device,
        String(room * blockSize),
        ...programCommand('append-records', [device, host.name, String(room), String(count)]),
      ],
      {
        timeout: 3_600_000,
        onLine: (line) => {
          turn.added += 1;
          this.added.push({ number: Number(line), host: host.name, time: Date.now() });
        },
      },
    );
    if (this.#turn === turn) this.#turn = undefined;
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}
