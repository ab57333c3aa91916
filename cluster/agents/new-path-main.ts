/**
 * `gfs2-sr-new-path SCSI_ID`: udev runs it for a new path to the LUN of an attached SR. multipathd hears of the path only after this
 * program has ended, so the monitor can register it before the first write.
 */
import { log } from '../../src/posix/log.ts';
import { askMonitor } from '../guard/requests.ts';

/** Milliseconds. Each dead path delays the monitor by up to 8 s, and udev kills the program after 180 s. */
const timeout = 60_000;

const scsiId = process.argv.at(-1) ?? '';
void askMonitor({ call: 'check', scsiId }, timeout).catch(({ message }: Error) => {
  log('warning', `a new path to the LUN ${scsiId} may not be registered: ${message}`);
  process.exitCode = 1;
});
