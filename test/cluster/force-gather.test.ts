/** A rule of the real corosync on which the monitor relies, and which simulation/corosync.ts follows. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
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
