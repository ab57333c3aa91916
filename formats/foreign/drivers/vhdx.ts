/** The disks of Hyper-V, dynamic or of a fixed size. QEMU cannot read differencing disks. */
import { statSync } from 'node:fs';
import { damaged, openToRead, sector, wrongSectors } from './bytes.ts';
import type { SourceDriver } from './driver.ts';
import { placesOfParent } from './inside.ts';
import { fileNode } from './nodes.ts';
import { hasPendingLog, listVhdxBlocks, readVhdxMetadata } from './vhdx-header.ts';

export const vhdxSource: SourceDriver = {
  describe({ file }) {
    using opened = openToRead(file);
    if (hasPendingLog(opened)) {
      throw new Error(
        'it was not closed, and its log has pending writes. Shut down its VM and copy it again, or replay the log in a copy (qemu-img check -r all -f vhdx)',
      );
    }
    const metadata = readVhdxMetadata(opened);
    if (metadata.parentNames !== undefined) {
      throw new Error(
        'it is a differencing disk of Hyper-V. Delete the checkpoints of its VM, or merge it there (Merge-VHD), and copy the result',
      );
    }
    if (metadata.sectorSize !== sector) throw wrongSectors(metadata.sectorSize);
    const end = statSync(file).size;
    for (const { offset, length } of listVhdxBlocks(opened, metadata)) {
      if (offset + length > end) throw damaged('it is truncated');
    }
    return { size: BigInt(metadata.size) };
  },

  listNamed(file) {
    using opened = openToRead(file);
    const names = readVhdxMetadata(opened).parentNames ?? [];
    return { extents: [], parents: names.flatMap((name) => placesOfParent(file, name)) };
  },

  open([{ file }]) {
    const node = { driver: 'vhdx', file: fileNode(file) };
    return Promise.resolve({ file, whole: node, alone: node, [Symbol.dispose]: () => {} });
  },

  copySource: ({ file, size, used }) => ({
    size: Number(size),
    allocated: Number(used),
    eachPart(take) {
      using opened = openToRead(file);
      for (const { offset, length } of listVhdxBlocks(opened, readVhdxMetadata(opened))) {
        take({ length, place: { file, offset } });
      }
    },
  }),
};
