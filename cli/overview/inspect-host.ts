/** Inspects the whole host. */
import { logOf } from '../../src/systemd/logs.ts';
import { type AttachedSr, imagesAreLocal } from '../../volume/attached/attached.ts';
import { describeMistake, readSettings } from '../../volume/config/settings.ts';
import { describeOtherLostDisks } from '../../volume/health/running-disks.ts';
import { findTimer, type Timer } from '../gc/timer.ts';
import { byUrgency, type Problem } from '../problems/index.ts';
import { attachedSrs } from '../sr/find.ts';
import { findDamagedRecords, findStates, type SrState } from '../sr/state.ts';
import { clusterProblems, type FoundCluster, findCluster } from './cluster.ts';

/** The state of this host. */
export interface Overview {
  readonly srs: readonly AttachedSr[];
  readonly states: readonly SrState[];
  readonly cluster: FoundCluster;
  readonly timer: Timer;
  /** The most urgent first. */
  readonly problems: readonly Problem[];
}

/**
 * Inspects this host. Ends in time, even if a storage or a daemon hangs.
 *
 * @param timeout milliseconds for the cluster's daemons, which take far less than one second on an idle host.
 */
export async function inspectHost(timeout: number): Promise<Overview> {
  const srs = attachedSrs();
  const [cluster, states, timer] = await Promise.all([
    findCluster(
      srs.some((sr) => !imagesAreLocal(sr)),
      timeout,
    ),
    findStates(srs),
    findTimer(),
  ]);
  const lostDisks = describeOtherLostDisks(srs);
  const problems = byUrgency([
    ...(lostDisks === undefined ? [] : [{ kind: 'lost-disk', sentence: lostDisks } as const]),
    ...findDamagedRecords(),
    ...states.flatMap((state) => state.problems),
    ...clusterProblems(cluster),
    ...timerProblems(timer, srs.length > 0),
    ...readSettings().mistakes.map(
      (mistake) => ({ kind: 'settings', sentence: describeMistake(mistake) }) as const,
    ),
  ]);
  return { srs, states, cluster, timer, problems };
}

function timerProblems(timer: Timer, isNeeded: boolean): readonly Problem[] {
  if (!isNeeded) return [];
  const sentences: Partial<Record<Timer, string>> = {
    inactive:
      'Garbage is not collected, because its timer does not run. Run: systemctl daemon-reload && systemctl start gfs2-sr-gc.timer',
    failed: `The last collection of garbage failed; see ${logOf('gfs2-sr-gc')}.`,
    unknown:
      'Whether garbage is collected is unknown, because systemd does not answer. See systemctl status.',
    none: 'Garbage is not collected, because this host has no systemd. Run gfs2-sr gc run --all every few minutes, for example by cron.',
  };
  const sentence = sentences[timer];
  return sentence === undefined ? [] : [{ kind: 'garbage', sentence }];
}
