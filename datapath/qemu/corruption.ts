/** Finds damage that a disk's process has met. QEMU keeps running then, and only prints a line. */
import { readText } from '../../src/proc.ts';
import { processPaths } from '../disks/paths.ts';

/** From qcow2_signal_corruption in block/qcow2.c of QEMU. The first form is for a written image, whose requests all fail from then on. */
const line = /qcow2: (Marking image as corrupt|Image is corrupt): ([^;\n]*)/;

export function describeCorruption(key: string, path: string): string | undefined {
  const [, kind, what] = line.exec(readText(processPaths(key).log) ?? '') ?? [];
  if (kind === undefined) return undefined;
  return kind.startsWith('Marking')
    ? `QEMU has found the image ${path} corrupt (${what}), so its VM gets I/O errors. Force the VM to shut down, and run gfs2-sr sr check.`
    : `QEMU has found an error in the image ${path} or below it (${what}), so some reads of its VM fail. Save the VM's data now, and run gfs2-sr sr check.`;
}
