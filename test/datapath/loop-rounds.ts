/** `node loop-rounds.ts IMAGE ROUNDS` binds an image and releases it again and again. */
import assert from 'node:assert/strict';
import { closeSync, openSync } from 'node:fs';
import { bindLoop, findBinding, unbindLoop } from '../../datapath/loop/binding.ts';

const [path = '', rounds] = process.argv.slice(2);
const identity = { name: `gfs2-sr-test:${process.pid}`, path };
for (let round = 0; round < Number(rounds); round++) {
  const image = openSync(path, 'r+');
  const number = await bindLoop(image, identity, false, () => {});
  closeSync(image);
  assert.equal((await findBinding(identity))?.number, number);
  await unbindLoop(number, identity, 120_000);
  assert.equal(await findBinding(identity), undefined);
}
