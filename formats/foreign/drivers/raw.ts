/** Images whose files start with the bytes of the disk. */
import { statSync } from 'node:fs';
import { damaged } from './bytes.ts';
import type { SourceDriver } from './driver.ts';
import { readFixedFooter } from './fixed-footer.ts';
import type { ForeignImage } from './image.ts';
import { type BlockNode, eachMappedPart, fileNode } from './nodes.ts';

export const rawSource: SourceDriver = {
  describe: ({ file }) => ({ size: statSync(file, { bigint: true }).size }),
  ...readAs(({ file }) => ({ driver: 'raw', file: fileNode(file) })),
};

/** A VHD of a fixed size is a raw image with a footer. */
export const fixedVhdSource: SourceDriver = {
  describe({ file }) {
    const footer = readFixedFooter(file);
    if (footer === undefined) throw damaged('it has no valid VHD footer');
    return { size: BigInt(footer.size) };
  },
  ...readAs(({ file, size }) => ({ driver: 'raw', size: Number(size), file: fileNode(file) })),
};

function readAs(nodeOf: (image: ForeignImage) => BlockNode): Pick<SourceDriver, 'open' | 'copySource'> {
  return {
    open([image]) {
      const node = nodeOf(image);
      return Promise.resolve({ file: image.file, whole: node, alone: node, [Symbol.dispose]: () => {} });
    },
    copySource: (image) => ({
      size: Number(image.size),
      allocated: Number(image.used),
      eachPart: (take) => eachMappedPart(nodeOf(image), image.file, Number(image.size), take),
    }),
  };
}
