/** udev starts our program for a new path, under the restrictions of its own unit. */
import { strict as assert } from 'node:assert';
import { eventually } from './eventually.ts';
import type { Host } from './host.ts';

const log = '/var/log/daemon.log';

/** Has udev handle a path to a guarded LUN as a new one. Fails unless the monitor has answered the program. */
export async function announcePath(host: Host, scsiId: string): Promise<string> {
  const [path] = await host.paths(scsiId);
  assert(path !== undefined, `${host.name} has no path to ${scsiId}`);
  const size = Number(await host.sh('stat --format=%s "$1"', [log]));
  // udev logs the success of a program only at this level.
  await host.exec(['udevadm', 'control', '--log-level=debug']);
  try {
    await host.exec(['udevadm', 'trigger', '--action=add', '--settle', `/dev/${path}`]);
  } finally {
    await host.exec(['udevadm', 'control', '--log-level=info']);
  }
  const end = await eventually("udev logs the program's end", { within: 60 }, () =>
    host.sh(`tail -c "+$2" "$1" | grep -o "${path}: Process '/usr/sbin/gfs2-sr-new-path .*"`, [
      log,
      String(size + 1),
    ]),
  );
  assert.match(end, /' succeeded\.\n$/);
  return end.trim();
}
