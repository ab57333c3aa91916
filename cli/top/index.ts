import { setTimeout as sleep } from 'node:timers/promises';
import { collectMetrics, type Metrics } from '../../volume/metrics/collect.ts';
import { Guests } from '../../volume/metrics/guests.ts';
import { loadBetween, type SrLoad } from '../../volume/metrics/load.ts';
import { readSrsArguments } from '../sr/arguments.ts';
import { formatTable } from '../text/table.ts';
import type { Screen, Terminal } from '../text/terminal.ts';
import { columnsFor, toJson, toRows } from './describe.ts';
import { VolumeNames } from './names.ts';

/** Milliseconds between two measurements. */
const interval = 2_000;
/** Milliseconds after the first measurement, which has no rates yet. */
const firstInterval = 500;

/** `gfs2-sr top` */
export async function top(args: readonly string[], terminal: Terminal): Promise<void> {
  const read = (): ReturnType<typeof readSrsArguments> => readSrsArguments(args, ['once', 'json']);
  const { flags } = read();
  const guests = new Guests();
  // Read the list of SRs again each time, because it may change.
  const collect = async (): Promise<Metrics> => await collectMetrics(read().srs, guests);
  const { openScreen } = terminal;
  if (flags.size > 0 || openScreen === undefined) await showOnce(collect, flags.has('json'), terminal);
  else {
    using screen = openScreen();
    await follow(collect, screen, terminal);
  }
}

async function showOnce(collect: () => Promise<Metrics>, asJson: boolean, terminal: Terminal): Promise<void> {
  const names = new VolumeNames();
  const before = await collect();
  await Promise.all([names.learn(before.srs), sleep(interval)]);
  const srs = loadBetween(before, await collect());
  if (asJson) terminal.printJson(srs.map((sr) => toJson(sr, names)));
  else for (const line of describe(srs, names, terminal)) terminal.print(line);
}

async function follow(
  collect: () => Promise<Metrics>,
  { show, closed }: Screen,
  terminal: Terminal,
): Promise<void> {
  const names = new VolumeNames();
  let before: Metrics | undefined;
  while (!closed.aborted) {
    const now = await collect();
    // Without names, the table shows the uuids of disks.
    names.learn(now.srs).catch(() => {});
    show(describe(loadBetween(before, now), names, terminal));
    await sleep(before === undefined ? firstInterval : interval, undefined, { signal: closed }).catch(
      () => {},
    );
    before = now;
  }
}

function describe(srs: readonly SrLoad[], names: VolumeNames, terminal: Terminal): readonly string[] {
  if (srs.length === 0) return ['No SR is attached on this host.'];
  const rows = toRows(srs, names);
  return formatTable(columnsFor(rows), rows, terminal);
}
