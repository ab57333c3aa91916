/**
 * Tells the kernel of a LUN's write cache. It asks when it finds a path, by MODE SENSE. Some arrays refuse that while the LUN is reserved
 * and the path is not registered. The kernel then assumes that there is no cache, and drops all flushes, also those of gfs2's journal.
 */
import { hostPaths } from '../../src/host-paths.ts';
import { readText } from '../../src/proc.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { type Waiting, waitUntil } from '../../src/wait.ts';
import { attempt, writeToKernel } from './host-command.ts';
import { mapOver } from './multipath.ts';
import { readInstance, unitFile } from './sysfs.ts';

/** Milliseconds for one rescan, and for one command of multipathd. */
const timeout = 15_000;
/** multipathd refuses to reload a new map until udev has examined it, or for 30 s (`missing_uev_wait_timeout`). */
const reloading: Waiting = { timeout: 60_000, atFirst: 100, every: 2_000 };

const modeOf = (device: string): string | undefined =>
  readText(`${hostPaths.sys}/block/${device}/queue/write_cache`);
const getsFlushes = (device: string): boolean => modeOf(device) === 'write back';
const dropsFlushes = (device: string): boolean => modeOf(device) === 'write through';

/**
 * For the registered paths of a LUN that is not mounted yet.
 *
 * @param disks such as `sdb`.
 * @throws CommandError; PluginError `MultipathFailed` if the map still drops flushes.
 */
export async function learnWriteCache(disks: readonly string[], waiting = reloading): Promise<void> {
  await Promise.all(disks.filter(dropsFlushes).map(rescan));
  const [map] = disks.filter(getsFlushes).flatMap((disk) => mapOver(disk) ?? []);
  if (map === undefined || !dropsFlushes(map.device)) return;
  let output = '';
  // A map takes the properties of its paths only with a new table.
  const reload = async (): Promise<boolean> => {
    ({ output } = await attempt('multipathd', ['reload', 'map', map.name], { timeout }));
    return !dropsFlushes(map.device);
  };
  if (await waitUntil(reload, waiting)) return;
  throw new PluginError(
    'MultipathFailed',
    `The multipath map ${map.name} drops flushes, although its LUN has a write cache (${output || 'no answer'}). Start multipathd, run "multipath -r", and attach again.`,
  );
}

/** The paths that {@link spreadWriteCache} has tried. */
const tried = new Set<number | undefined>();

/** For the registered paths of a mounted LUN. The map would forget the cache if only paths without it were left. */
export async function spreadWriteCache(disks: readonly string[]): Promise<void> {
  const late = disks.filter((disk) => dropsFlushes(disk) && !tried.has(readInstance(disk)));
  for (const disk of late) {
    const map = mapOver(disk);
    if (!disks.some(getsFlushes) && (map === undefined || !getsFlushes(map.device))) continue;
    await rescan(disk);
    tried.add(readInstance(disk));
  }
}

function rescan(disk: string): Promise<void> {
  return writeToKernel(unitFile(disk, 'rescan'), '1', timeout);
}
