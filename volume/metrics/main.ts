/**
 * `gfs2-sr-figures.service`: writes metrics of this host's SRs and disks for xcp-rrdd and Prometheus, while
 * any SR is attached. It is separate from the monitor that guards the LUNs, because a failure of the monitor
 * resets the host.
 */

import { removeFile, writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { findIntruder, makeHostFolder } from '../../src/own-folder.ts';
import { posix } from '../../src/posix/index.ts';
import { log, logFor } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';
import { rest } from '../../src/wait.ts';
import { findAttached, listAttached } from '../attached/attached.ts';
import { collectMetrics, type Metrics } from './collect.ts';
import { toDataSources } from './data-sources.ts';
import { Guests } from './guests.ts';
import { loadBetween } from './load.ts';
import { formatMetrics } from './prometheus.ts';
import { XapiUsage } from './xapi-usage.ts';
import { formatDataSources } from './xcp-rrdd/data-sources.ts';
import { keepMetricsOf, writeMetrics } from './xcp-rrdd/files.ts';

/** Milliseconds between two updates. xcp-rrdd reads every 5 s, and pauses for a file without new values. */
const interval = 4_000;
/** Milliseconds that a slow update leaves to the host before the next one. */
const shortestPause = 1_000;

/** The textfile collector of Prometheus's node_exporter reads this file. */
const metricsFile = `${hostPaths.prometheus}/gfs2-sr.prom`;

async function main(): Promise<void> {
  logFor('metrics');
  const ending = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => ending.abort());
  try {
    await follow(ending.signal);
  } finally {
    keepMetricsOf([]);
    if (findIntruder(hostPaths.prometheus) === undefined) removeFile(metricsFile);
  }
}

/** Writes metrics until no SR is attached, or until a signal arrives. */
async function follow(ending: AbortSignal): Promise<void> {
  const guests = new Guests();
  const usage = new XapiUsage();
  let before: Metrics | undefined;
  while (!ending.aborted) {
    const next = performance.now() + interval;
    const srs = listAttached().flatMap((uuid) => findAttached(uuid) ?? []);
    if (srs.length === 0) return;
    const now = await collectMetrics(srs, guests);
    publish(now, before);
    void usage.follow(now);
    before = now;
    await rest(Math.max(next - performance.now(), shortestPause), ending);
  }
}

/** Writes the metrics for both readers. A failure for one reader does not affect the other. */
function publish(now: Metrics, before: Metrics | undefined): void {
  const seconds = Date.now() / 1_000;
  unlessUnsafe(() => {
    for (const load of loadBetween(before, now)) {
      writeMetrics(load.sr.uuid, formatDataSources(toDataSources(load), seconds));
    }
    keepMetricsOf(listAttached());
  });
  unlessUnsafe(() => {
    // node_exporter does not run as root.
    makeHostFolder(hostPaths.prometheus, 0o755);
    writeFileAtomically(metricsFile, formatMetrics(now), 0o644);
  });
}

const told = new Set<string>();

/** Runs `write`. If other users can write to its folder, only logs that, once. */
function unlessUnsafe(write: () => void): void {
  try {
    write();
  } catch (error) {
    if (!(error instanceof PluginError && error.name === 'FolderUnsafe')) throw error;
    if (!told.has(error.message)) log('warning', error.message);
    told.add(error.message);
  }
}

// Exit at once, because Node would wait for requests that hang.
void main().then(
  () => posix().exit(0),
  (error: unknown) => {
    log('error', `the metrics of SRs are not written: ${String(error)}`);
    posix().exit(1);
  },
);
