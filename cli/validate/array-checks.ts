/** Tries what an array does with flushes, discards and WRITE SAME. The commands are those of SBC-3. */
import {
  describeSense,
  parseCapacity16,
  readCapacity16,
  statusName,
  synchronizeCache16,
} from 'node-iscsi-initiator';
import { findThresholdSet } from '../../cluster/array-space/ask.ts';
import { isUnsupported, send } from '../../cluster/reservations/commands.ts';
import type { LunPath, ScsiAnswer } from '../../cluster/reservations/index.ts';
import { failed, passed, type Verdict, warning } from './result.ts';
import { length, type TestArea } from './test-area.ts';
import type { TestedPath } from './tester.ts';

const describe = ({ sense, status }: ScsiAnswer): string =>
  sense === undefined ? statusName(status) : describeSense(sense);

/** @param mayFlush whether the LUN is ours to change. */
export async function checkCache(path: LunPath, mayFlush: boolean): Promise<readonly Verdict[]> {
  // MODE SENSE(10) of the caching page, without block descriptors.
  const answer = await send(path, Uint8Array.of(0x5a, 0x08, 0x08, 0, 0, 0, 0, 0, 128, 0), { dataIn: 128 });
  const page = answer.status === 0 ? answer.data.subarray(8 + (answer.data[7] ?? 0)) : new Uint8Array();
  if (((page[0] ?? 0) & 0x3f) !== 8) {
    return [
      warning(
        `The array does not say if it has a write cache (${describe(answer)}). Linux then sends it no flushes.`,
        'Make sure that its cache survives a power cut.',
      ),
    ];
  }
  if (((page[2] ?? 0) & 4) === 0) return [passed('The LUN reports no volatile write cache.')];
  const flushed = mayFlush ? await send(path, synchronizeCache16(), {}) : undefined;
  // Linux uses the short command.
  const short = flushed?.status
    ? await send(path, Uint8Array.of(0x35, 0, 0, 0, 0, 0, 0, 0, 0, 0), {})
    : undefined;
  if (short?.status)
    return [
      failed(
        `The LUN has a write cache, and refuses to flush it (${describe(short)}).`,
        'Switch the cache off on the array.',
      ),
    ];
  return [
    warning(
      'The LUN has a write cache. Flushes of vhd disks do not reach it. With sectors of 4 KiB, neither do those of raw disks.',
      'Use qcow2, which is the default, or switch the cache off unless a battery protects it.',
    ),
  ];
}

/** Asks only. */
export async function checkThinPool(path: LunPath): Promise<readonly Verdict[]> {
  if (!(await isThin(path))) return [passed('The LUN does not report thin provisioning.')];
  if ((await findThresholdSet(path)) !== undefined)
    return [passed('The LUN is thin, and the array reports its free space.')];
  return [
    warning(
      'The LUN is thin, and the array does not report its free space. If its pool runs full, gfs2 can withdraw.',
      'Set a threshold on the array, and watch the space of its pool.',
    ),
  ];
}

async function isThin(path: LunPath): Promise<boolean> {
  const { status, data } = await send(path, readCapacity16(32), { dataIn: 32 });
  return status === 0 && parseCapacity16(data)?.thin === true;
}

export async function checkWriteSame(area: TestArea): Promise<readonly Verdict[]> {
  const [by] = area.paths as [TestedPath];
  await area.write(by);
  const command = Buffer.concat([Uint8Array.of(0x93, 0), rangeOf(area, by)], 16);
  const answer = await send(by.path, command, { dataOut: new Uint8Array(area.blockSize) });
  if (isUnsupported(answer.sense))
    return [
      warning(
        'The array lacks WRITE SAME. Hosts send zeros as data, so first writes are slower.',
        'Switch that on at the array, if it can.',
      ),
    ];
  if (answer.status === 0 && (await area.read(by)).every((byte) => byte === 0))
    return [passed('WRITE SAME writes zeros.')];
  const how =
    answer.status === 0 ? 'is answered as done, and leaves the old data' : `fails (${describe(answer)})`;
  return [
    failed(
      `WRITE SAME ${how}. A new disk could show data of other disks.`,
      'Switch that command off at the array.',
    ),
  ];
}

export async function checkDiscard(area: TestArea): Promise<readonly Verdict[]> {
  const [by] = area.paths as [TestedPath];
  if (!(await isThin(by.path))) return [passed('The LUN is not thin, so it needs no discards.')];
  const list = Buffer.concat([Uint8Array.of(0, 22, 0, 16, 0, 0, 0, 0), rangeOf(area, by)], 24);
  const answer = await send(by.path, Uint8Array.of(0x42, 0, 0, 0, 0, 0, 0, 0, list.length, 0), {
    dataOut: list,
  });
  if (answer.status === 0) return [passed('The array takes discards (UNMAP).')];
  return [
    warning(
      `The array refuses UNMAP (${describe(answer)}), so it may not get free space back.`,
      'Switch that on for the LUN.',
    ),
  ];
}

/** The first block and the number of blocks, as both commands have them. */
function rangeOf(area: TestArea, owner: TestedPath): Buffer {
  const range = Buffer.alloc(12);
  range.writeBigUInt64BE(BigInt(area.offsetOf(owner) / area.blockSize));
  range.writeUInt32BE(length / area.blockSize, 8);
  return range;
}
