/** The slot in which a host writes its heartbeat to a LUN. docs/internals/sr-format.md has its bytes. */
import { crc32 } from 'node:zlib';
import type { Key } from '../reservations/index.ts';

/** `joining`: the host must not mount the SR yet. `left`: it has unmounted the SR. */
const states = ['joining', 'active', 'left'] as const;

/**
 * `lost`: corosync has separated the two hosts, so only one of them can keep its locks.
 * `fenced`: the host must reset itself, and its registration is removed.
 * `over`: the host cannot write any more, so its journal may be replayed.
 */
const stages = ['lost', 'fenced', 'over'] as const;
export type Stage = (typeof stages)[number];

/** A statement about one life of another host. */
export interface Verdict {
  readonly host: number;
  readonly life: number;
  readonly stage: Stage;
}

/** The part of a slot that tells other hosts about the cluster. */
export interface News {
  /** The hosts that keep their locks together with the writer, including the writer. */
  readonly side: readonly number[];
  /** The hosts that the writer reaches by the network while corosync is silent. */
  readonly heard: readonly number[];
  readonly verdicts: readonly Verdict[];
}

export interface Slot extends News {
  readonly key: Key;
  /** Counts the attaches of the host. */
  readonly life: number;
  /** Counts the writes in this life. */
  readonly beat: number;
  readonly state: (typeof states)[number];
  /** Whether the connections of the writer's dlm outlive the longest gap. */
  readonly outlivesGap: boolean;
}

export const slotLength = 512;
const magic = Buffer.from('GFS2-HB\n');
const [firstEntry, entryLength, checksumAt] = [28, 8, slotLength - 4];
const [inSide, isHeard] = [1, 2];

export function encodeSlot(slot: Slot): Uint8Array {
  const { side, heard, verdicts } = slot;
  const hosts = [...new Set([...verdicts.map(({ host }) => host), ...side, ...heard])];
  const bytes = Buffer.concat([magic, Buffer.from(slot.key, 'hex')], slotLength);
  bytes.writeUInt32BE(slot.life, 16);
  bytes.writeUInt32BE(slot.beat, 20);
  bytes[24] = states.indexOf(slot.state);
  bytes[25] = Number(slot.outlivesGap);
  const count = Math.min(hosts.length, (checksumAt - firstEntry) / entryLength);
  bytes.writeUInt16BE(count, 26);
  for (const [index, host] of hosts.slice(0, count).entries()) {
    const [at, verdict] = [firstEntry + index * entryLength, verdicts.find((each) => each.host === host)];
    bytes.writeUInt16BE(host, at);
    bytes[at + 2] = (side.includes(host) ? inSide : 0) | (heard.includes(host) ? isHeard : 0);
    bytes[at + 3] = verdict === undefined ? 0 : stages.indexOf(verdict.stage) + 1;
    bytes.writeUInt32BE(verdict?.life ?? 0, at + 4);
  }
  bytes.writeUInt32BE(crc32(bytes.subarray(0, checksumAt)), checksumAt);
  return bytes;
}

/** A place on the LUN. `torn` is a slot that was read in the middle of a write. */
export type Place = Slot | 'empty' | 'torn';

export function decodeSlot(bytes: Buffer): Place {
  if (bytes[0] !== magic[0] || !bytes.subarray(0, magic.length).equals(magic)) return 'empty';
  if (bytes.readUInt32BE(checksumAt) !== crc32(bytes.subarray(0, checksumAt))) return 'torn';
  const [side, heard, verdicts]: [number[], number[], Verdict[]] = [[], [], []];
  const end = Math.min(firstEntry + bytes.readUInt16BE(26) * entryLength, checksumAt);
  for (let at = firstEntry; at < end; at += entryLength) {
    const [host, flags] = [bytes.readUInt16BE(at), bytes.readUInt8(at + 2)];
    const stage = stages[bytes.readUInt8(at + 3) - 1];
    if (flags & inSide) side.push(host);
    if (flags & isHeard) heard.push(host);
    if (stage !== undefined) verdicts.push({ host, stage, life: bytes.readUInt32BE(at + 4) });
  }
  return {
    key: bytes.toString('hex', 8, 16),
    life: bytes.readUInt32BE(16),
    beat: bytes.readUInt32BE(20),
    // A host in a state of a later version may write.
    state: states[bytes.readUInt8(24)] ?? 'active',
    outlivesGap: (bytes.readUInt8(25) & 1) !== 0,
    ...{ side, heard, verdicts },
  };
}

/** The verdict of a slot on one life of a host. */
export function stageOf(news: News | undefined, host: number, life: number): Stage | undefined {
  return news?.verdicts.find((verdict) => verdict.host === host && verdict.life === life)?.stage;
}

export const isMark = (stage: Stage | undefined): boolean => stage === 'fenced' || stage === 'over';
