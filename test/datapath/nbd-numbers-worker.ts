/** Uses fake NBD devices as disks or xapi do, and prints the result: `nbd-numbers-worker.ts FOLDER ROLE COUNT`. */
import { hasClaimed, makeDevices, releaseNumber, takeNumber } from '../../datapath/nbd/numbers.ts';
import { FakeNbdKernel } from './fake-nbd-kernel.ts';

const [folder = '', role, given] = process.argv.slice(2);
const kernel = new FakeNbdKernel(folder);
const count = Number(given);

async function start(socket: string): Promise<number> {
  makeDevices(kernel);
  return await takeNumber(
    kernel,
    socket,
    () => {},
    (number) => kernel.connect(number),
  );
}

const results: number[] = [];
for (let round = 0; round < count; round++) {
  const socket = `/${process.pid}/${round}`;
  if (role === 'xapi') {
    const number = kernel.connectForXapi();
    if (number === undefined) throw new Error('xapi finds no device');
    kernel.disconnect(number);
  } else if (role === 'start-stop') {
    const number = await start(socket);
    if (hasClaimed(number, socket) !== true) throw new Error(`nbd${number} is claimed by another disk`);
    kernel.disconnect(number);
    releaseNumber(number, socket);
    results.push(number);
  } else {
    const before = kernel.questions;
    const number = await start(socket);
    results.push(role === 'count' ? kernel.questions - before : number);
  }
}
process.stdout.write(JSON.stringify(results));
