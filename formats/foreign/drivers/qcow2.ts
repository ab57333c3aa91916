import { PluginError } from '../../../src/smapi/errors.ts';
import { formatDriver } from '../../index.ts';
import { readQcow2Header } from '../../qcow2/header.ts';
import { qemuImg } from '../../tools/qemu-img.ts';
import type { SourceDriver } from './driver.ts';
import { type BlockNode, eachMappedPart, fileNode, limit, parentsNode, toName } from './nodes.ts';
import { describeParent, findParent } from './parent.ts';

export const qcow2Source: SourceDriver = {
  describe({ path, file }) {
    const { size, backing, isHidden, snapshots } = readQcow2Header(file);
    const parent = backing && describeParent(findParent(path, backing), 'qcow2', backing.format);
    return { size, parent, isHidden, innerSnapshots: snapshots };
  },

  isEmpty: (file) => formatDriver('qcow2').isEmpty(file),

  async open([{ file }, ...parents]) {
    const alone = aloneNode(file);
    await requireWhole(file, alone);
    return { file, whole: { ...alone, backing: parentsNode(parents) }, alone, [Symbol.dispose]: () => {} };
  },

  copySource: ({ file, size }) => ({
    size: Number(size),
    allocated: undefined,
    eachPart: (take) => eachMappedPart(aloneNode(file), file, Number(size), take),
  }),
};

function aloneNode(file: string): BlockNode {
  return { driver: 'qcow2', file: fileNode(file), backing: null };
}

/** Refuses a truncated image. QEMU reads its missing part as zeros, so the copy would compare as equal. */
async function requireWhole(file: string, alone: BlockNode): Promise<void> {
  // Other findings, such as wrong reference counts, do not affect reads.
  const options = { timeout: limit, expect: [0, 1, 2, 3], diesWithUs: true };
  const { stderr } = await qemuImg(['check', toName(alone)], file, options);
  if (!stderr.includes('exceeding the end of the file')) return;
  throw new PluginError(
    'ImageDamaged',
    `The image ${file} refers to data beyond the end of its file. Copy it again from its origin, or restore it from a backup.`,
  );
}
