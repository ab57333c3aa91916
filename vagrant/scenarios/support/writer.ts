/** Data that a host writes and flushes while something happens to it, known outside as soon as it is safe. */
import { strict as assert } from 'node:assert';
import { blockSize } from '../on-host/blocks.ts';
import { eventually } from './eventually.ts';
import type { Host } from './host.ts';
import { programCommand, putProgram } from './on-host.ts';

/** Blocks on a device, after which a writer begins again at the first place: 4 MiB. */
const usualRoom = 1024;
/** Milliseconds; longer than any scenario. */
const maxRunTime = 24 * 3_600_000;

/** A flush after which its host has said what is on the medium. */
export interface Acknowledgement {
  /** Date.now() of its arrival here. */
  readonly time: number;
  /** Since the one before, by the host's clock. */
  readonly milliseconds: number;
}

/** A writer on a host. */
export interface Writer {
  readonly stamp: string;
  /** Blocks on its device. */
  readonly room: number;
  readonly acknowledgements: readonly Acknowledgement[];
  /** How many blocks are on the medium. */
  readonly count: number;
  /** Waits for some more flushes; fails when the writer does, or after `within` seconds. */
  more(flushes: number, within: number): Promise<void>;
  /** Ends it, and fails where it has failed. */
  stop(): Promise<void>;
}

/**
 * Starts to write to a device. Its host may lose its power meanwhile: what it said by then counts.
 *
 * @param together how many blocks are flushed at once; `room` is a multiple of it. `pause` milliseconds follow each flush.
 */
export async function startWriter(
  host: Host,
  device: string,
  together = 1,
  { room = usualRoom, pause = 20 } = {},
): Promise<Writer> {
  const stamp = `${host.name}-${crypto.randomUUID()}`;
  const stopFile = `/run/lab-stop-${stamp}`;
  await putProgram(host, 'write-blocks');
  const acknowledgements: Acknowledgement[] = [];
  let ended: { readonly failure?: unknown } | undefined;
  let count = 0;
  const running = host
    .exec(
      programCommand('write-blocks', [
        device,
        stamp,
        String(room),
        String(together),
        stopFile,
        String(pause),
      ]),
      {
        timeout: maxRunTime,
        onLine(line) {
          const [blocks = 0, milliseconds] = line.split(' ').map(Number);
          count = blocks;
          acknowledgements.push({ time: Date.now(), milliseconds: milliseconds ?? 0 });
        },
      },
    )
    .then(
      () => {
        ended = {};
      },
      (failure: unknown) => {
        ended = { failure };
      },
    );
  const failIfEnded = (): void => {
    if (ended !== undefined) throw ended.failure ?? new Error(`The writer on ${host.name} has ended.`);
  };
  const writer: Writer = {
    stamp,
    room,
    acknowledgements,
    get count() {
      return count;
    },
    async more(flushes, within) {
      const wanted = acknowledgements.length + flushes;
      await eventually(`${flushes} more flushes of ${host.name}`, { within, every: 0.2 }, async () => {
        assert(ended !== undefined || acknowledgements.length >= wanted, `${acknowledgements.length}`);
      });
      failIfEnded();
    },
    async stop() {
      if (ended === undefined) await host.exec(['touch', stopFile]);
      await running;
      await host.exec(['rm', '-f', stopFile]);
      if (ended?.failure !== undefined) throw ended.failure;
    },
  };
  await writer.more(1, 60);
  return writer;
}

/** The longest time between two flushes, in seconds, since the one after `from`. */
export function longestGap({ acknowledgements }: Writer, from = 1): number {
  return Math.max(0, ...acknowledgements.slice(from).map(({ milliseconds }) => milliseconds)) / 1000;
}

/** Compares what is on a device with what a writer said to be there; fails where something is missing. */
export async function checkBlocks(
  host: Host,
  device: string,
  writer: Pick<Writer, 'stamp' | 'room' | 'count'>,
): Promise<string> {
  const { count, room } = writer;
  await putProgram(host, 'check-blocks');
  const wrong = await host.sh(
    'dd if="$1" bs="$2" count="$3" iflag=direct,fullblock status=none | (shift 3; exec "$@")',
    [
      device,
      String(blockSize * 64),
      String(Math.ceil(Math.min(count, room) / 64)),
      ...programCommand('check-blocks', [writer.stamp, String(count), String(room)]),
    ],
    { timeout: 120_000 },
  );
  assert.equal(wrong, '', `${host.name} does not find what was acknowledged`);
  return `${count} acknowledged blocks are there`;
}
