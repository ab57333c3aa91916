/** Runs fsck.gfs2 on a device that no host has mounted. */
import { preload } from '../../../src/commands/preload.ts';
import { formatSize } from '../../../src/size.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import type { FsckOutput, FsckResult } from '../driver/index.ts';

/** Milliseconds. The time grows with the used space, and can be many hours. */
const timeout = 14 * 24 * 3_600_000;

/** The exit codes of fsck(8). */
const results: Readonly<Record<number, FsckResult>> = { 0: 'clean', 1: 'repaired', 4: 'damaged' };

/** The kernel must end this program first if memory runs out, and not xapi or a disk. */
const script = 'echo 1000 >/proc/self/oom_score_adj; exec "$0" "$@" 2>&1';

/**
 * Refuses a check that would take the memory of dom0. fsck.gfs2 keeps 5 bits for each block.
 *
 * @param size of the LUN, in bytes like `available`.
 * @throws PluginError `NotEnoughMemory`.
 */
export function requireMemory(size: bigint, available: bigint): void {
  const needed = ((size / 4096n) * 5n) / 8n;
  if (needed <= available) return;
  throw new PluginError(
    'NotEnoughMemory',
    `fsck.gfs2 needs ${formatSize(needed)} of memory for this LUN, and this host has ${formatSize(available)} available. Run it on another host, or give dom0 more memory.`,
  );
}

/**
 * @param repairs whether it may write.
 * @throws PluginError `FsckFailed`; the reason of `signal`.
 */
export async function runFsck(
  device: string,
  repairs: boolean,
  { onLine, signal }: FsckOutput,
): Promise<FsckResult> {
  const { run } = await import('../../../src/commands/run.ts');
  let rest = '';
  try {
    const { exitCode } = await run('sh', ['-c', script, 'fsck.gfs2', repairs ? '-y' : '-n', device], {
      ...{ timeout, signal, diesWithUs: true, keepOutput: false },
      expect: Object.keys(results).map(Number),
      environment: preload('keep_label.so'),
      onOutput(text) {
        const lines = `${rest}${text}`.split(/[\r\n]/);
        rest = lines.pop() ?? '';
        for (const line of lines) if (line.trim() !== '') onLine(line);
      },
    });
    return results[exitCode] as FsckResult;
  } catch (error) {
    if (signal.aborted) throw error;
    throw new PluginError(
      'FsckFailed',
      `fsck.gfs2 has not finished: ${(error as Error).message.replace(/^sh /, 'it ').replace(/\.$/, '')}. See its last lines, and the kernel's log.`,
      { cause: error },
    );
  } finally {
    if (rest.trim() !== '') onLine(rest);
  }
}
