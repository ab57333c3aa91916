/** Requests the free space for a LUN from a thin-provisioned array. */
import {
  describeSense,
  inquiry,
  logSense,
  parseCapacity16,
  parseProvisioning,
  parseThresholdSet,
  readCapacity16,
  statusName,
} from 'node-iscsi-initiator';
import { isUnsupported, send } from '../reservations/commands.ts';
import type { LunPath } from '../reservations/index.ts';
import type { ReportedSpace } from './space-left.ts';

/** Numbers of pages of vital product data, and of log pages. */
const supportedPages = 0x00;
const provisioningData = 0xb2;
const provisioningLog = 0x0c;

/**
 * Reads the number of blocks in a threshold set, which is the unit in which the array reports space. Undefined if the array does not report
 * the space of this LUN. Requests only pages that the array lists, because some arrays log an error for each unknown page.
 *
 * @throws Error if the LUN does not answer.
 */
export async function findThresholdSet(path: LunPath): Promise<number | undefined> {
  const capacity = await readCapacity(path);
  if (capacity?.thin !== true) return undefined;
  const data = await read(path, inquiry(255, supportedPages), 255);
  if (data?.subarray(4).includes(provisioningData) !== true) return undefined;
  const logs = await read(path, logSense(supportedPages, 255), 255);
  if (logs?.subarray(4).includes(provisioningLog) !== true) return undefined;
  return parseThresholdSet((await read(path, inquiry(255, provisioningData), 255)) ?? new Uint8Array());
}

/**
 * Reads the amounts that the array reports for a LUN. Undefined if the array does not report them.
 *
 * @throws Error if the LUN does not answer.
 */
export async function askSpace(path: LunPath, thresholdSet: number): Promise<ReportedSpace | undefined> {
  const capacity = await readCapacity(path);
  const page = await read(path, logSense(provisioningLog, 1024), 1024);
  if (capacity === undefined || page === undefined) return undefined;
  const setSize = thresholdSet * capacity.blockSize;
  return { ...parseProvisioning(page), setSize, capacity: Number(capacity.bytes) };
}

async function readCapacity(path: LunPath): Promise<ReturnType<typeof parseCapacity16>> {
  return parseCapacity16((await read(path, readCapacity16(32), 32)) ?? new Uint8Array());
}

/** Sends a command, and returns its data. Undefined if the LUN does not support the command. */
async function read(path: LunPath, command: Uint8Array, length: number): Promise<Uint8Array | undefined> {
  const { status, sense, data } = await send(path, command, { dataIn: length });
  if (status === 0) return data;
  if (isUnsupported(sense)) return undefined;
  throw new Error(`${path.name}: ${sense === undefined ? statusName(status) : describeSense(sense)}`);
}
