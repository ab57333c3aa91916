import { checkSr, describeFinding, repairSr } from '../../volume/check/index.ts';
import { refuseOutdated } from '../../volume/store/refuse-outdated.ts';
import type { Terminal } from '../text/terminal.ts';
import { readSrArguments } from './arguments.ts';

/** `gfs2-sr sr repair` */
export async function repair(args: readonly string[], terminal: Terminal): Promise<void> {
  const { sr, flags } = readSrArguments(args, ['yes', 'dry-run', 'remove-lost']);
  await refuseOutdated(sr);
  const removesLost = flags.has('remove-lost');
  const { print } = terminal;
  const { findings, notes } = await (flags.has('yes') ? repairSr(sr, removesLost) : checkSr(sr, removesLost));
  for (const finding of findings) print(describeFinding(finding));
  for (const note of notes) print(note);
  if (findings.length === 0) {
    print('The SR is in order.');
    return;
  }
  if (!flags.has('yes')) {
    print('Nothing was changed. Run it with --yes to make these repairs.');
    return;
  }
  const left = (await checkSr(sr)).findings;
  if (left.length === 0) print('The SR is in order now.');
  else {
    for (const finding of left) terminal.note(describeFinding(finding));
    throw new Error(`${left.length} ${left.length === 1 ? 'thing is' : 'things are'} still not in order`);
  }
}
