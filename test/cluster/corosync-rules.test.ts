/** Rules of the real corosync on which the monitor relies, and which simulation/corosync.ts follows. */
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { Stall } from '../../cluster/corosync-controls.ts';
import { long } from '../support/long.ts';
import { startCorosyncNetwork } from './corosync-network.ts';

it('the end of the wait for a dead host drops no host that has answered during that wait', long, async () => {
  await using network = await startCorosyncNetwork(4, { token: 3_000 });
  const cmap = async (host: number, ...words: readonly string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await network.exec(host, 'corosync-cmapctl', words);
    expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: '' });
    return stdout;
  };
  const attempts = (host: number) => cmap(host, '-m', 'stats', '-g', 'stats.srp.gather_entered');
  const joinsOfThird = () => cmap(1, '-g', 'runtime.members.3.join_count');
  for (const host of [1, 2, 3, 4]) await cmap(host, '-s', 'totem.consensus', 'u32', '600000');
  const [joins, before] = [await joinsOfThird(), await attempts(3)];
  await network.cut(2);
  await expect.poll(() => attempts(3), { timeout: 120_000 }).not.toBe(before);
  // The hosts exchange their lists every 50 ms.
  await sleep(5_000);
  await network.cut(3);
  await cmap(1, '-s', 'runtime.force_gather', 'str', 'yes');
  await sleep(10_000);
  await network.heal(3);
  await network.settled([1, 3, 4]);
  expect(await joinsOfThird()).toBe(joins);
});

it('a process that starts after a freeze learns of it from corosync', long, async () => {
  await using network = await startCorosyncNetwork(2, { token: 3_000 });
  const controls = JSON.stringify(import.meta.resolve('../../cluster/corosync-controls.ts'));
  const program = `console.log(JSON.stringify(await (await import(${controls})).askStalls()))`;
  const askFreezes = async (): Promise<readonly Stall[]> => {
    const { stdout } = network.spawn(1, process.execPath, ['--input-type=module', '-e', program]);
    return ((await json(stdout)) as Stall[]).filter(({ length }) => length >= 15_000);
  };
  expect(await askFreezes()).toEqual([]);
  network.stop(1);
  await sleep(15_000);
  const thaw = Date.now();
  network.continue(1);
  await expect.poll(askFreezes, { timeout: 120_000 }).toHaveLength(1);
  const [freeze] = await askFreezes();
  expect(freeze?.age).toSatisfy((age: number) => age >= 0 && age <= Date.now() - thaw);
});
