/** Checks the internal consistency of images with the tool of their format, while no process writes to them. */
import { lstatSync } from 'node:fs';
import { isDamage, listDamagedDisks, noteDamage } from '../../datapath/running/index.ts';
import { formatDriver, type ImageFaults } from '../../formats/index.ts';
import { type BackgroundRead, readInBackground } from '../../formats/locks/index.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import type { AttachedSr } from '../attached/attached.ts';
import { srImage } from '../images/lock.ts';
import { imageFile, imagesFolder } from '../layout/sr-folder.ts';
import type { Diagnosis } from './diagnosis.ts';
import { isGood } from './diagnosis.ts';
import type { ImageFile } from './files.ts';
import { describeFinding, type Report } from './findings.ts';

/** Milliseconds between checks whether another process needs the image. */
const pollInterval = 200;

/** Lists the images that can be checked: usable images without a writer. */
export function checkableImages({ images, evidence }: Diagnosis): readonly ImageFile[] {
  return [...images.values()].flatMap((image) => {
    const file = evidence.files.images.get(`${image.uuid}.${image.format}`);
    return isGood(file) && file.user === undefined ? [file] : [];
  });
}

/**
 * Checks images one by one. The caller holds no lock. Images that are in use or removed by now are skipped. Other
 * processes can read an image during its check. If a process wants to write to the image, the check stops.
 */
export async function checkContents(sr: AttachedSr, files: readonly ImageFile[]): Promise<Report> {
  const findings: Report['findings'][number][] = listDamagedDisks()
    .filter(({ path }) => path.startsWith(`${imagesFolder(sr.path)}/`))
    .map(({ sentence }) => ({
      what: sentence.replace(/\. [^.]*gfs2-sr sr check\.$/, ''),
      advice: 'stop its disk, and check again',
    }));
  const notes: string[] = [];
  const unchecked = files.filter(
    ({ format }) => formatDriver(format).parents.length > 0 && formatDriver(format).check === undefined,
  );
  if (unchecked.length > 0)
    notes.push(`The tables of ${unchecked.length} images in ${unchecked[0]?.format} were not checked.`);
  for (const file of files) {
    const { name } = file;
    using read = readInBackground(srImage(sr.path, file));
    if (read === undefined) {
      notes.push(`The image ${name} is in use now, and was not checked.`);
      continue;
    }
    const path = imageFile(sr.path, file);
    // Removed meanwhile.
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) continue;
    const needed = new AbortController();
    try {
      const { leaks, corruptions } = await checkImage(path, file, read, needed);
      if (corruptions > 0) {
        const finding = {
          what: `The image ${name} has ${corruptions} errors in its tables`,
          advice: 'copy the data of its volume, or run qemu-img check -r all on it while nothing uses it',
        };
        findings.push(finding);
        noteDamage({ path, sentence: describeFinding(finding) });
      } else if (leaks > 0) {
        findings.push({
          what: `The image ${name} has ${leaks} clusters that nothing refers to`,
          repair: 'frees them',
          fix: { kind: 'leaks', image: file },
        });
      }
    } catch (error) {
      if (needed.signal.aborted) {
        notes.push(`The check of the image ${name} stopped, because another process needed the image.`);
        continue;
      }
      if (!(error instanceof PluginError)) throw error;
      if (isDamage(error)) {
        noteDamage({ path, sentence: error.message });
        findings.push({
          what: error.message.replace(/; restore it.*/, ''),
          advice: 'restore it from a backup',
        });
        continue;
      }
      findings.push({
        what: `The image ${name} could not be checked (${error.message.replace(/[.;]$/, '')})`,
        advice: 'check its storage',
      });
    }
  }
  return { findings, notes };
}

async function checkImage(
  path: string,
  { format }: ImageFile,
  read: BackgroundRead,
  needed: AbortController,
): Promise<ImageFaults> {
  const timer = setInterval(() => {
    if (read.isRequested()) needed.abort();
  }, pollInterval);
  try {
    // The comparison with the catalog has found a raw image that is too short.
    if (formatDriver(format).noteSize === undefined) formatDriver(format).requireWhole(path, true);
    const found = await formatDriver(format).check?.(path, read.descriptors, needed.signal);
    return found ?? { leaks: 0, corruptions: 0 };
  } finally {
    clearInterval(timer);
  }
}
