/**
 * `write-blocks.ts DEVICE STAMP ROOM TOGETHER STOP PAUSE`: writes numbered blocks to a device, so many with each flush, and says
 * `COUNT MILLISECONDS` once that many are on the medium, until the file STOP is there.
 *
 * Block N is at place N modulo ROOM, a multiple of TOGETHER. The milliseconds are those since the flush before.
 */
import { closeSync, existsSync, fdatasyncSync, openSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { blockSize, formBlock } from './blocks.ts';

const [device = '', stamp = '', room = '', together = '', stop = '', pause = ''] = process.argv.slice(2);
const fd = openSync(device, 'r+');
let last = performance.now();
let count = 0;
while (!existsSync(stop)) {
  const blocks = Array.from({ length: Number(together) }, (_, index) => formBlock(stamp, count + index));
  writeSync(fd, Buffer.concat(blocks), 0, blocks.length * blockSize, (count % Number(room)) * blockSize);
  fdatasyncSync(fd);
  count += blocks.length;
  const now = performance.now();
  process.stdout.write(`${count} ${Math.round(now - last)}\n`);
  last = now;
  // Others on the same emulated processors want to work too.
  await sleep(Number(pause));
}
closeSync(fd);
