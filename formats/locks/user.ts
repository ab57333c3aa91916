/** Finds the user of an image, for the error of a process that cannot lock it. */

import { closeSync, constants, openSync } from 'node:fs';
import { hostUuid } from '../../src/host-uuid.ts';
import { findImageHolder, type ImageHolder } from '../../src/locks/image-holder.ts';
import { listProcesses, openFiles, programName } from '../../src/proc.ts';
import { tryRead } from '../../src/try-read.ts';
import { isLocked, readText } from './lock-file.ts';
import { diskFile, type SrImage } from './places.ts';
import { listReaders } from './use.ts';

/** Finds the process or host that uses an image of an SR. */
export function findUser(image: SrImage): ImageHolder {
  if (image.staysOpen) {
    const found = findByFile(image.file);
    if (found !== undefined && found.where !== 'unknown') return found;
  }
  for (const file of [diskFile(image), ...listReaders(image)].filter(isLocked)) {
    const pid = listProcesses().find((each) => each !== process.pid && openFiles(each).includes(file));
    if (pid !== undefined) return { where: 'here', name: `process ${pid} (${programName(pid) ?? '?'})` };
    const host = readText(file)?.split(' ')[0];
    if (host !== undefined && host !== '' && host !== hostUuid()) return { where: 'host', uuid: host };
  }
  return { where: 'unknown' };
}

function findByFile(file: string): ImageHolder | undefined {
  const fd = tryRead(() => openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK));
  if (fd === undefined) return undefined;
  try {
    return findImageHolder(fd, file);
  } finally {
    closeSync(fd);
  }
}
