import { isUuid } from '../../src/uuid.ts';
import { type Converted, convertVolume, diskTypes } from '../../volume/filled/convert.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import { runShownTask, stoppedBySignals } from '../sr/background.ts';
import type { Terminal } from '../text/terminal.ts';
import { findInSrs } from './find.ts';

/** `gfs2-sr volume convert` */
export async function convert(args: readonly string[], terminal: Terminal): Promise<void> {
  const { values, flags, words } = readOptions(args, ['to'], ['json']);
  const key = words[0]?.trim().toLowerCase() ?? '';
  if (!isUuid(key) || words.length > 1) throw new UsageError('one volume must be named, by its uuid');
  const type = diskTypes.find((each) => each === values.to?.trim().toLowerCase());
  if (type === undefined) throw new UsageError('--to must be fast or thin');
  const stopped = stoppedBySignals();
  const { sr, row } = await findInSrs(key);
  const outcome = await runShownTask(
    { what: 'convert a volume', sr: sr.uuid, dbg: 'gfs2-sr volume convert' },
    { stopped, terminal, bytes: Number(row.image.virtualSize) },
    (progress) => convertVolume(sr, key, type, progress),
  );
  if (flags.has('json'))
    terminal.printJson({ sr: sr.uuid, uuid: key, type, changed: outcome !== 'unchanged' });
  else terminal.print(`The volume ${key} is ${type} ${describe(outcome, row.cbtEnabled)}`);
}

function describe(outcome: Converted, isTracked: boolean): string {
  if (outcome === 'unchanged') return 'already.';
  return outcome === 'copied' && isTracked ? 'now. Its next backup is a full one.' : 'now.';
}
