/** Dynamic and differencing VHD images. */
import { realpathSync, statSync } from 'node:fs';
import { formatDriver } from '../../index.ts';
import { writeVhdView } from '../../vhd/content.ts';
import { listBlocks, readVhdHeader, vhdBlockSize } from '../../vhd/header.ts';
import { pathOfFd } from './bytes.ts';
import type { SourceDriver } from './driver.ts';
import { closing, fileNode, openScratchFile, parentsNode } from './nodes.ts';
import { describeParent, findVhdParent } from './parent.ts';

export const vhdSource: SourceDriver = {
  describe({ path, file }) {
    const header = readVhdHeader(file);
    const { size, backing, isHidden } = header;
    const parent = backing && describeParent(findVhdParent(path, header), 'vhd', backing.format);
    return { size, parent, isHidden };
  },

  isEmpty: (file) => formatDriver('vhd').isEmpty(file),

  async open(chain) {
    const [{ file, size, used }, ...parents] = chain;
    if (parents.length === 0 && readVhdHeader(realpathSync(file)).maker !== 'tap') {
      // Other programs than blktap write whole blocks, at offsets that a view cannot refer to. QEMU reads these images correctly.
      const vpc = { driver: 'vpc', force_size_calc: 'current_size', file: fileNode(file) };
      return { file, whole: vpc, alone: vpc, [Symbol.dispose]: () => {} };
    }
    using opened = new DisposableStack();
    const fd = openScratchFile(opened);
    const found = statSync(file);
    await writeVhdView(fd, chain, Number(size), found.isBlockDevice() ? Number(used) : found.size);
    const data = { driver: 'raw', file: fileNode(file) };
    const view = { driver: 'qcow2', file: fileNode(pathOfFd(fd)), backing: data };
    const alone = { driver: 'qcow2', file: view, backing: null };
    return { file, whole: { ...alone, backing: parentsNode(parents) }, alone, ...closing(opened) };
  },

  copySource: ({ file, size, used }) => ({
    size: Number(size),
    allocated: Number(used),
    eachPart(take) {
      const length = Number(vhdBlockSize);
      for (const { place } of listBlocks(realpathSync(file)))
        take({ length, place: { file, offset: place } });
    },
  }),
};
