/** A process that looks who uses the images of an SR, again and again, until it is killed: `looker.ts FOLDER`. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { findSrImage, findUser, isUsed, isWritten } from '../../formats/locks/index.ts';

const images = join(process.argv[2] ?? '', 'images');

for (;;) {
  for (const name of readdirSync(images)) {
    const image = findSrImage(join(images, name), false);
    if (image !== undefined && (isUsed(image) || isWritten(image))) findUser(image);
  }
  // The other processes need the processor too.
  await sleep(25);
}
