/** A fake LUN of a thin array, which reports its space as SBC-4 describes it. */
import type { ClosablePath } from '../../cluster/array-space/monitor.ts';
import type { ScsiAnswer } from '../../cluster/reservations/index.ts';
import { check } from './fake-lun.ts';

const blocks = 2 ** 22;

export class FakeThinLun implements ClosablePath {
  readonly name = 'sdx';
  readonly isInUse = true;
  /** Whether it has the pages by which thin arrays report their space. */
  reports = true;
  /** Whether it reports used space beside the free space. */
  reportsUsed = true;
  /** Mebibytes that the pool of the array has left. */
  free = 2 ** 20;
  /** An answer to every command, as of a port that is in trouble. */
  trouble: ScsiAnswer | undefined;
  /** The commands that it has refused as unknown. */
  refused = 0;
  commands = 0;

  async close(): Promise<void> {}

  async command(block: Uint8Array): Promise<ScsiAnswer> {
    this.commands += 1;
    const answer = this.trouble ?? this.#answer(block);
    if (answer.sense?.key === 5) this.refused += 1;
    return answer;
  }

  #answer([operation = 0, , second = 0]: Uint8Array): ScsiAnswer {
    switch (operation) {
      case 0x9e: {
        const data = Buffer.alloc(32);
        data.writeUInt32BE(blocks - 1, 4);
        data.writeUInt32BE(512, 8);
        data[14] = 0xc0;
        return good(data);
      }
      case 0x12:
        if (second === 0) return good([0, 0, 0, 3, 0, 0x83, this.reports ? 0xb2 : 0xb0]);
        // Sets of 2^11 blocks: a mebibyte.
        return this.reports ? good([0, 0xb2, 0, 4, 11, 0xe0, 2, 0]) : check(5, 0x24);
      case 0x4d: {
        if (!this.reports) return check(5, 0x20);
        if ((second & 63) === 0) return good([0, 0, 0, 2, 0, 0x0c]);
        const data = Buffer.from('0c000018000103080000000002000000000203080000000902000000', 'hex');
        data.writeUInt32BE(this.free, 8);
        if (this.reportsUsed) return good(data);
        data.writeUInt16BE(12, 2);
        return good(data.subarray(0, 16));
      }
      default:
        return check(5, 0x20);
    }
  }
}

function good(data: Uint8Array | readonly number[]): ScsiAnswer {
  return { status: 0, data: Uint8Array.from(data) };
}
