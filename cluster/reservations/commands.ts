/** The commands of persistent reservations (SPC-4 sections 6.15 and 6.16), each sent by one path. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  describeSense,
  parseCapacity10,
  parseCapacity16,
  parseRegisteredKeys,
  parseReservation,
  persistentReserveIn,
  persistentReserveOut,
  type RegisteredKeys,
  type Reservation,
  read16,
  readCapacity10,
  readCapacity16,
  type Sense,
  statusName,
  synchronizeCache16,
  type Transfer,
  write16,
} from 'node-iscsi-initiator';
import { PluginError } from '../../src/smapi/errors.ts';
import type { LunPath, ScsiAnswer } from './lun-path.ts';

/** What a host registers by: 16 hex digits. */
export type Key = string;

/** All zeros: no key. */
const none: Key = '0'.repeat(16);
/** Service actions. */
const readKeys = 0;
const readReservation = 1;
const reportCapabilities = 2;
const actions = { register: 0, reserve: 1, preempt: 4, preemptAndAbort: 5, registerAndIgnore: 6 } as const;
/** Byte 20 of the parameters: registrations outlive a power loss of the target. */
const throughPowerLoss = 1;
/**
 * Write exclusive, registrants only: one holds the reservation, and it ends with that one's registration. The clusters of
 * others rest on this type, so that every array knows it; in tgt the one that all registrants hold breaks when one is preempted.
 */
export const registrantsOnly = 5;

const good = 0;
const checkCondition = 2;
const conflict = 0x18;
const illegalRequest = 5;
const unitAttention = 6;
const dataProtect = 7;
const abortedCommand = 0x0b;
const notReady = 2;
/** Qualifiers of NOT READY that pass: the LUN starts, or its ports change their roles. */
const becomingReady = [0x01, 0x0a];
/** Milliseconds before a command is sent again that was put off. */
const pauses = [0, 0, 0, 0, 100, 200, 400, 800];

/**
 * The result of a command that requires a registration of this host. `unsupported`: the target does not know the command or one of its
 * fields. `no room`: the target stores no more registrations. `failed`: any other error; some targets have made the change nevertheless.
 */
export type Outcome = 'done' | 'conflict' | 'unsupported' | 'no room' | 'failed';

/** Every key as often as it is registered. */
export async function askKeys(path: LunPath): Promise<readonly Key[]> {
  return (await askRegistered(path)).keys;
}

/** Every key, and how often registrations have changed. */
export async function askRegistered(path: LunPath): Promise<RegisteredKeys> {
  return parseRegisteredKeys(await ask(path, (length) => persistentReserveIn(readKeys, length), 8192));
}

/** The reservation that is held, if any. */
export async function askReservation(path: LunPath): Promise<Reservation | undefined> {
  return parseReservation(await ask(path, (length) => persistentReserveIn(readReservation, length), 64));
}

/** Whether the LUN keeps its registrations through a power loss now (PTPL_A). False if it does not say. */
export async function askPersistence(path: LunPath): Promise<boolean> {
  const answer = await send(path, persistentReserveIn(reportCapabilities, 8), { dataIn: 8 });
  if (answer.status === good) return ((answer.data[3] ?? 0) & 1) === 1;
  if (isUnsupported(answer.sense)) return false;
  throw refusal(path, answer);
}

/** Registers by a path, whatever was registered there before. */
export async function registerBy(path: LunPath, key: Key): Promise<Outcome> {
  return await keepThroughPowerLoss((flags) =>
    change(path, actions.registerAndIgnore, 0, [none, key], flags),
  );
}

/** Whether a path is registered with a key. Registers the key again, which changes nothing. */
export async function isRegisteredBy(path: LunPath, key: Key): Promise<boolean> {
  const outcome = await keepThroughPowerLoss((flags) => change(path, actions.register, 0, [key, key], flags));
  return outcome === 'done';
}

/** Ends the registration of a path. */
export function unregisterBy(path: LunPath, key: Key): Promise<Outcome> {
  return keepThroughPowerLoss((flags) => change(path, actions.register, 0, [key, none], flags));
}

/**
 * Asks the target to keep registrations through a power loss. The last command decides this for the whole LUN, so every command asks
 * for it. Some targets do not support it, and LIO needs a folder for it; the command is then repeated without it.
 */
async function keepThroughPowerLoss(send: (flags: number) => Promise<Outcome>): Promise<Outcome> {
  const outcome = await send(throughPowerLoss);
  return outcome === 'unsupported' || outcome === 'failed' ? await send(0) : outcome;
}

/** Lets only registered hosts write. */
export function reserveBy(path: LunPath, key: Key): Promise<Outcome> {
  return change(path, actions.reserve, registrantsOnly, [key, none]);
}

/** Ends all registrations with a key, and the commands that are under way by them where the target can. */
export async function preemptBy(path: LunPath, key: Key, victim: Key): Promise<Outcome> {
  const outcome = await change(path, actions.preemptAndAbort, registrantsOnly, [key, victim]);
  return outcome === 'unsupported'
    ? await change(path, actions.preempt, registrantsOnly, [key, victim])
    : outcome;
}

/** Reads whole blocks from a place in bytes on. */
export async function readBytes(path: LunPath, offset: number, length: number): Promise<Uint8Array> {
  return await readBlocks(path, await askBlockSize(path), offset, length);
}

/** Does the same if the size of a block is known. */
export async function readBlocks(
  path: LunPath,
  blockSize: number,
  offset: number,
  length: number,
): Promise<Uint8Array> {
  const command = read16(BigInt(offset / blockSize), length / blockSize);
  const answer = await send(path, command, { dataIn: length });
  if (answer.status === good) return answer.data;
  throw refusal(path, answer, 'cannot be read');
}

/** Writes whole blocks from a place in bytes on. `full`: the pool of a thin array has no space for them. */
export async function writeBlocks(
  path: LunPath,
  blockSize: number,
  offset: number,
  bytes: Uint8Array,
  { isDurable }: { readonly isDurable: boolean },
): Promise<'done' | 'conflict' | 'full'> {
  const command = write16(BigInt(offset / blockSize), bytes.length / blockSize);
  const written = await send(path, command, { dataOut: bytes });
  if (written.status === conflict) return 'conflict';
  if (isSense(written.sense, dataProtect, 0x27) && written.sense?.ascq === 7) return 'full';
  if (written.status !== good) throw refusal(path, written, 'cannot be written');
  if (!isDurable) return 'done';
  const flushed = await send(path, synchronizeCache16(), {});
  // A LUN without a cache does not know the command.
  if (flushed.status === good || isUnsupported(flushed.sense)) return 'done';
  throw refusal(path, flushed, 'cannot be written');
}

export async function askBlockSize(path: LunPath): Promise<number> {
  const long = await send(path, readCapacity16(32), { dataIn: 32 });
  const short = long.status === good ? undefined : await send(path, readCapacity10(), { dataIn: 8 });
  // Some know only the short one.
  const capacity = short === undefined ? parseCapacity16(long.data) : parseCapacity10(short.data);
  if (capacity === undefined) throw refusal(path, short ?? long);
  return capacity.blockSize;
}

async function ask(
  path: LunPath,
  command: (length: number) => Uint8Array,
  room: number,
): Promise<Uint8Array> {
  const answer = await send(path, command(room), { dataIn: room });
  if (answer.status === good) return answer.data;
  throw refusal(path, answer);
}

async function change(
  path: LunPath,
  action: number,
  type: number,
  keys: readonly [own: Key, other: Key],
  flags = 0,
): Promise<Outcome> {
  const parameters = new Uint8Array(24);
  parameters.set(Buffer.from(keys.join(''), 'hex'));
  parameters[20] = flags;
  const answer = await send(path, persistentReserveOut(action, type, parameters.length), {
    dataOut: parameters,
  });
  if (answer.status === good) return 'done';
  if (answer.status === conflict) return 'conflict';
  if (answer.status !== checkCondition || answer.sense?.key === unitAttention) throw refusal(path, answer);
  if (isUnsupported(answer.sense)) return 'unsupported';
  if (isSense(answer.sense, illegalRequest, 0x25)) throw refusal(path, answer);
  return isSense(answer.sense, illegalRequest, 0x55) ? 'no room' : 'failed';
}

/** Whether the target does not know a command or one of its fields. */
export function isUnsupported(sense: Sense | undefined): boolean {
  return [0x20, 0x24, 0x26].some((asc) => isSense(sense, illegalRequest, asc));
}

function isSense(sense: Sense | undefined, key: number, asc: number): boolean {
  return sense?.key === key && sense.asc === asc;
}

/**
 * Sends a command until the LUN has taken it: in its place a LUN first tells what has changed since the last one (unit
 * attention, SAM-5 section 5.14), and it may be busy, start, or abort a command.
 */
export async function send(path: LunPath, block: Uint8Array, transfer: Transfer): Promise<ScsiAnswer> {
  let answer = await path.command(block, transfer);
  for (const pause of pauses) {
    const isBusy = answer.status === 0x08 || answer.status === 0x28;
    if (!isBusy && !isPassing(answer.sense)) return answer;
    if (pause > 0) await sleep(pause);
    answer = await path.command(block, transfer);
  }
  return answer;
}

function isPassing(sense: Sense | undefined): boolean {
  if (sense === undefined) return false;
  const isBecomingReady = isSense(sense, notReady, 0x04) && becomingReady.includes(sense.ascq);
  return sense.key === unitAttention || sense.key === abortedCommand || isBecomingReady;
}

/** Only an unknown command means that the LUN has no reservations. Any other error concerns this path, such as a port without the LUN. */
function refusal(
  path: LunPath,
  { status, sense }: ScsiAnswer,
  what = 'does not say who is registered',
): PluginError {
  const why = sense === undefined ? statusName(status) : describeSense(sense);
  if (isUnsupported(sense)) {
    return new PluginError(
      'ReservationsUnsupported',
      `The LUN takes no persistent reservations, by which its hosts fence each other (${path.name}: ${why}); switch them on at the array, or give cluster.json power fencing.`,
    );
  }
  return new PluginError('LunSilent', `The LUN ${what} (${path.name}: ${why}).`);
}
