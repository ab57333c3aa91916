import { checkSr, describeFinding } from '../../volume/check/index.ts';
import { linesFor } from '../text/sentences.ts';
import type { Terminal } from '../text/terminal.ts';
import { readSrArguments } from './arguments.ts';

/** `gfs2-sr sr check` */
export async function check(args: readonly string[], terminal: Terminal): Promise<void> {
  const { print, printJson } = terminal;
  const { sr, flags } = readSrArguments(args, ['json']);
  const { findings, notes } = await checkSr(sr);
  if (flags.has('json')) {
    printJson({ findings: findings.map(({ fix, ...shown }) => shown), notes });
  } else {
    for (const sentence of [...findings.map(describeFinding), ...notes]) {
      for (const line of linesFor(terminal, sentence, '  ')) print(line);
    }
    if (findings.length === 0) print('The SR is in order.');
    if (notes.length > 0) print('The images above were not checked.');
  }
  if (findings.length > 0) {
    throw new Error(
      `${findings.length} ${findings.length === 1 ? 'problem' : 'problems'} found. To repair, run gfs2-sr sr repair ${sr.uuid} --yes`,
    );
  }
}
