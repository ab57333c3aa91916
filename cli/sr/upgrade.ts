import { planUpgrade, upgradeSr } from '../../volume/upgrade/upgrade.ts';
import type { Terminal } from '../text/terminal.ts';
import { readSrArguments } from './arguments.ts';

/** `gfs2-sr sr upgrade` */
export async function upgrade(args: readonly string[], { print }: Terminal): Promise<void> {
  const { sr, flags } = readSrArguments(args, ['yes', 'dry-run']);
  const { from, to, obstacles } = await planUpgrade(sr);
  if (from === to) {
    print(
      `The SR has format ${to}, the latest that this version of the plugin knows: there is nothing to do.`,
    );
    return;
  }
  if (obstacles.length > 0) {
    for (const obstacle of obstacles) print(obstacle);
    throw new Error(`the SR has format ${from}, and keeps it until that is done`);
  }
  if (!flags.has('yes')) {
    print(
      `The SR has format ${from}, and would get format ${to}: hosts with an earlier version of the plugin cannot use it any more then, and there is no way back.`,
    );
    print('Nothing was done. With --yes, the SR is upgraded.');
    return;
  }
  await upgradeSr(sr);
  print(`The SR has format ${to} now.`);
}
