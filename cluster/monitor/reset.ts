/** Resets a host after the others have continued without it. */
import { appendFileSync, writeFileSync } from 'node:fs';
import { log } from '../../src/posix/log.ts';
import { decisionRecord } from './decision-record.ts';

/** Milliseconds for the host's own disk to take the reason. The reset does not wait longer for a disk that hangs. */
const recordTime = 200;

/**
 * Resets this host at once, without a flush, because its data is older than the data that the others have
 * written since. Under Xen that resets the machine, not only dom0.
 */
export function resetHost(why: string): void {
  const sentence = `${why}; it is reset, because it must not write any more`;
  decisionRecord.addLast({ began: [`Reset of this host: ${why}.`], ended: [], facts: [] });
  log('error', sentence);
  for (const [file, text] of [
    // The console shows it when the log is lost.
    ['/dev/kmsg', `<2>gfs2-sr: ${sentence}\n`],
    ['/proc/sys/kernel/sysrq', '1'],
  ] as const) {
    try {
      appendFileSync(file, text);
    } catch {}
  }
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, recordTime);
  // Linux, Documentation/admin-guide/sysrq.rst: b reboots without syncing or unmounting.
  writeFileSync('/proc/sysrq-trigger', 'b');
}
