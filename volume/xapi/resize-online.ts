import { hasCommand } from '../../src/commands/find-command.ts';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';

/** This daemon has xapi's version. XenAPI cannot tell it, because xapi queries its plugins while it starts. */
const daemon = 'xapi-storage-script';

/**
 * Whether this host's xapi has `VDI.resize_online`: from 26.18 on. With the feature VDI_RESIZE_ONLINE, an older xapi
 * would offer that call to its clients, and then refuse it.
 *
 * An unknown version counts as old, because xapi cannot use a plugin whose query fails.
 */
export async function canResizeOnline(): Promise<boolean> {
  if (!hasCommand(daemon)) return false;
  try {
    const { run } = await import('../../src/commands/run.ts');
    const { stdout } = await run(daemon, ['--version'], { timeout: 10_000 });
    const [, major, minor] = /^v?(\d+)\.(\d+)\./m.exec(stdout)?.map(Number) ?? [];
    if (major === undefined || minor === undefined) throw new Error(`${daemon} --version prints "${stdout}"`);
    return major > 26 || (major === 26 && minor >= 18);
  } catch (error) {
    log(
      'warning',
      `VDI.resize_online is not offered, because xapi's version is unknown: ${messageOf(error)}`,
    );
    return false;
  }
}
