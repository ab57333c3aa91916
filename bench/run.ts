/**
 * Runs the benchmarks, prints their figures and keeps them in bench/figures: `run.ts [SIZE [BENCHMARK...]]`.
 *
 * SIZE is that of the benchmarks of scale and datapaths, `full` or `quick`; all benchmarks run unless some are named, but
 * `lab`, which needs a lab that is up, and `guest`, which needs its box.
 * Figures of a quick run are no figures to keep, and go to build/figures.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { arch, cpus, loadavg, release } from 'node:os';
import { join } from 'node:path';
import { benchActivation } from './activation.ts';
import { benchChangedBlocks } from './changed-blocks.ts';
import { drawCharts } from './chart.ts';
import { benchCrowd } from './crowd.ts';
import { benchDatapath, datapathScales } from './datapath.ts';
import { benchGuest, type GuestFigures } from './guest/index.ts';
import { benchImport } from './import.ts';
import { benchLabDisks } from './lab-disks.ts';
import type { Comparison, RateComparison } from './measure.ts';
import { benchMemory } from './memory.ts';
import { benchMerge } from './merge.ts';
import { benchMigration } from './migration.ts';
import { benchMirror } from './mirror.ts';
import { benchProbe } from './probe.ts';
import { benchRow } from './row.ts';
import { benchScale, type Listing, scales } from './scale.ts';
import { benchStall } from './stall.ts';
import { benchStartup } from './startup.ts';

const machine = {
  arch: arch(),
  cores: cpus().length,
  cpu: cpus()[0]?.model ?? '',
  kernel: release(),
  node: process.version,
  priority: priority(),
};
const date = new Date().toISOString().slice(0, 10);

const [size = 'full', ...named] = process.argv.slice(2);
if (!isSize(size)) throw new Error(`no size ${size}: ${Object.keys(scales).join(' or ')}`);
const figures = join(import.meta.dirname, size === 'full' ? 'figures' : '../build/figures');
mkdirSync(figures, { recursive: true });
// For what needs a filesystem that takes direct I/O, which the one of temporary files often does not.
const onDisk = join(import.meta.dirname, '../build');
const benchmarks: Readonly<Record<string, () => Promise<void>>> = {
  startup: async () => keep('startup', { 'one call, start to exit': await benchStartup() }),
  row: async () => keep('row', { 'calls of one snapshot': await benchRow(size === 'full' ? 20 : 5) }),
  crowd: async () => {
    const { comparison, atRest, afterwards } = await benchCrowd(size === 'full' ? 8 : 2, onDisk);
    keep('crowd', { 'machines that start at once': comparison }, { standby: { atRest, afterwards } });
    for (const [when, { processes, memory }] of Object.entries({ 'at rest': atRest, afterwards })) {
      process.stdout.write(`  standing by ${when}: ${processes} processes, ${memory} MiB\n`);
    }
  },
  probe: async () => keep('probe', await benchProbe()),
  scale: async () => {
    const loadBefore = loadavg()[0];
    const { comparisons, listings, charts } = await benchScale(scales[size]);
    const load = { before: loadBefore, after: loadavg()[0] };
    keep('scale', comparisons, { size, load, listings });
    for (const listing of listings) printListing(listing);
    const of = `${machine.cores} cores (${machine.cpu}), ${machine.priority} priority, load ${load.before} to ${load.after}, ${date}`;
    writeFileSync(join(figures, 'scale.svg'), drawCharts(charts, `${of}, ${size}`));
  },
  activation: async () => {
    keep('activation', await benchActivation(size === 'full' ? 40 : 5, onDisk));
    process.stdout.write(
      '\nwithout a kernel NBD device on either side: what it takes to connect one is not in these\n',
    );
  },
  migration: async () => keep('migration', await benchMigration(size === 'full' ? 40 : 8, [1, 100], onDisk)),
  memory: async () => {
    const memory = await benchMemory(size === 'full' ? 100 : 10, onDisk);
    keep('memory', {}, memory);
    process.stdout.write(
      `\n${memory.disks} disks take ${memory.idle} MiB idle, and ${memory.busy} MiB busy\n`,
    );
  },
  stall: async () => {
    const stall = await benchStall(size === 'full' ? 15 : 3, onDisk);
    if (stall === undefined) process.stdout.write('\nstall: no tap-ctl and vhd-util here to compare with\n');
    else keep('stall', { 'the longest write of a guest, milliseconds': stall });
  },
  'changed-blocks': async () => {
    const listed = await benchChangedBlocks(size === 'full' ? 1_000_000 : 10_000);
    keep('changed-blocks', {}, { listed });
    process.stdout.write('\nVolume.list_changed_blocks\n');
    for (const { size: gibibytes, changes, memory, answer } of listed) {
      process.stdout.write(
        `  ${gibibytes} GiB, ${changes} changes: ${memory} MiB of memory, ${answer} MiB of answer\n`,
      );
    }
  },
  import: async () => {
    const imported = await benchImport(size === 'full' ? 3 : 2, size === 'full' ? 7_680 : 1_280, onDisk);
    const rooms = Object.fromEntries(Object.entries(imported).map(([format, { room }]) => [format, room]));
    const comparisons = Object.entries(imported).map(([format, { comparison }]) => [format, comparison]);
    keep('import', Object.fromEntries(comparisons), { rooms });
    for (const [format, { before, after }] of Object.entries(rooms)) {
      process.stdout.write(`  ${format}: ${before} MiB before, ${after} MiB in the SR\n`);
    }
  },
  merge: async () =>
    keep('merge', await benchMerge(size === 'full' ? 4 : 2, size === 'full' ? 256 : 64, onDisk)),
  mirror: async () => {
    const [rounds, mebibytes] = size === 'full' ? [5, 4_096] : [2, 512];
    keep('mirror', { 'a running disk is copied': await benchMirror(rounds, mebibytes, onDisk) });
  },
  datapath: async () => {
    const loadBefore = loadavg()[0];
    const { rates, processorRates } = await benchDatapath(datapathScales[size], onDisk);
    const load = { before: loadBefore, after: loadavg()[0] };
    keep('datapath', {}, { size, load, rates, processorRates });
    printRates('requests a second', rates);
    printRates("requests a second of the server's processor time", processorRates);
  },
  guest: async () => {
    const loads: Record<string, Readonly<Record<string, GuestFigures>>> = {};
    await benchGuest(onDisk, (title, figures) => {
      loads[title] = figures;
      printGuest(title, figures);
    });
    keep('guest', {}, { loads });
  },
  lab: async () => {
    const rates = await benchLabDisks();
    keep('lab-disks', {}, { rates });
    printRates('requests a second', rates);
  },
};
const withoutLab = Object.keys(benchmarks).filter((name) => name !== 'lab' && name !== 'guest');
for (const name of named.length === 0 ? withoutLab : named) {
  const benchmark = benchmarks[name];
  if (benchmark === undefined) {
    throw new Error(`no benchmark ${name}: ${Object.keys(benchmarks).join(', ')}`);
  }
  await benchmark();
}

function keep(
  name: string,
  comparisons: Readonly<Record<string, Comparison>>,
  more: Readonly<Record<string, unknown>> = {},
): void {
  const file = join(figures, `${name}.json`);
  writeFileSync(file, `${JSON.stringify({ machine, date, ...more, comparisons }, null, 2)}\n`);
  for (const [title, { medians, least, ratios, rounds }] of Object.entries(comparisons)) {
    process.stdout.write(`\n${name}: ${title} (${rounds} rounds in turn)\n`);
    const width = Math.max(14, ...Object.keys(medians).map((what) => what.length));
    for (const [what, milliseconds] of Object.entries(medians)) {
      process.stdout.write(
        `  ${what.padEnd(width)} ${milliseconds.toFixed(1).padStart(9)} ms, at least ${least[what]}  ${ratios[what]} x\n`,
      );
    }
  }
}

function printRates(unit: string, rates: Readonly<Record<string, RateComparison>>): void {
  for (const [title, { medians, ratios, middleHalves, rounds }] of Object.entries(rates)) {
    process.stdout.write(`\n${title}: ${unit} (${rounds} rounds)\n`);
    for (const [what, rate] of Object.entries(medians)) {
      const [from, to] = middleHalves[what] ?? [];
      process.stdout.write(
        `  ${what.padEnd(14)} ${rate.toFixed(0).padStart(7)}  ${ratios[what]} x (half of them ${from} to ${to})\n`,
      );
    }
  }
}

function printGuest(title: string, figures: Readonly<Record<string, GuestFigures>>): void {
  process.stdout.write(`\n${title}\n`);
  const baseline = figures['logical volume'];
  for (const [way, { rate, bytes, flushes }] of Object.entries(figures)) {
    const ratio = (peer: GuestFigures | undefined): string =>
      peer === undefined ? '-' : (rate / peer.rate).toFixed(2);
    process.stdout.write(
      `  ${way.padEnd(14)} ${String(rate).padStart(6)}  ${ratio(baseline)} of the volume, ${ratio(figures.tapdisk3)} of tapdisk3; LUN: ${bytes} x the bytes, ${flushes} flushes\n`,
    );
  }
}

function printListing({ volumes, answer, systemCalls, queries }: Listing): void {
  process.stdout.write(
    `\nSR.ls of ${volumes} volumes: ${answer} bytes, ${systemCalls.all} system calls, ${systemCalls.onCatalog} of them on the catalog, ${systemCalls.onImages} on images (${systemCalls.onImagesByStat} of a Volume.stat); ${queries.length} queries\n`,
  );
}

function isSize(name: string): name is keyof typeof scales {
  return Object.hasOwn(scales, name);
}

/** Whether this process has the processor only when nobody else wants it. */
function priority(): 'idle' | 'normal' {
  // proc(5): the 41st field of stat is the scheduling policy, and 5 is SCHED_IDLE; the second one may have blanks.
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  return fields[38] === '5' ? 'idle' : 'normal';
}
