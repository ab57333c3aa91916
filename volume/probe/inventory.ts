/** Lists the LUNs of some targets over all paths. */
import { type DiscoveredTarget, IscsiError, type LunEntry, login, type Session } from 'node-iscsi-initiator';
import type { ScsiIdentity } from '../../scsi/udev-id.ts';
import { formatPortal, isUnscopedLinkLocal, type Portal } from '../../src/iscsi/portal.ts';
import { meansScsiId } from '../../src/scsi-id.ts';
import type { IscsiConfig } from '../config/device-config.ts';
import { type Answer, credentials, discover } from './discovery.ts';
import { sentenceOf } from './failures.ts';
import { limiter } from './limit.ts';
import { describeLun, identify, isTimeout, type LunDescription } from './lun.ts';
import { visitOnce } from './paths.ts';

/** LUNs that one session asks at once. More could fill the target's queue. */
const lunsAtOnce = 32;
/** After this many timeouts in one session, its other LUNs are skipped. */
const maxTimeouts = lunsAtOnce;
/** How often the list of LUNs is read if the target reports changes each time. */
const maxLists = 4;
/** Milliseconds for a login at a configured portal, and for each command. */
const timeout = 10_000;
/**
 * Milliseconds to connect to a portal that only discovery listed. It may be on a network that this host does
 * not have.
 */
const advertisedTimeout = 3_000;

/** A LUN of a target. */
export interface Lun extends LunDescription {
  /** The target's name, in its own spelling. */
  readonly target: string;
  /** The portals that show the LUN with the same SCSI id. */
  readonly portals: readonly Portal[];
  /** The portals that show another SCSI id for the same LUN number. */
  readonly otherPortals: readonly Portal[];
}

/** The results of all targets. */
export interface Inventory {
  readonly answers: readonly Answer[];
  readonly luns: readonly Lun[];
  /** The targets that listed their LUNs. */
  readonly targets: readonly string[];
  /** The failures of portals and paths, an error each. */
  readonly failures: readonly unknown[];
  /** Warnings for the admin, a sentence each. */
  readonly warnings: readonly string[];
}

/**
 * Logs in to the targets of `config` at each of their portals, and describes their LUNs. Uses all targets if
 * `config` names none. Logs out of every session.
 *
 * Does not wait for all portals: the logins begin with the first answer. The first working path describes a
 * target's LUNs. Further paths confirm the SCSI ids, or describe the LUNs that have failed.
 */
export async function takeInventory(
  config: IscsiConfig,
  initiatorName: string,
  signal: AbortSignal,
): Promise<Inventory> {
  const wanted = new Set(config.iqns.map((name) => name.toLowerCase()));
  const takesAll = wanted.size === 0 || wanted.has('*');
  const wants = (identity: ScsiIdentity | undefined): boolean =>
    config.scsiId === undefined || meansScsiId(config.scsiId, identity?.id);

  const luns = new Map<string, Promise<Lun>>();
  const failures: unknown[] = [];
  const warnings: string[] = [];
  const listed = new Map<string, string>();
  /** Portals that do not answer. They are not tried again for other targets. */
  const dead = new Set<string>();
  const alive = new Set<string>();
  /** Configured portals that have not answered or failed yet. */
  const asked = new Map(
    config.portals.map((portal) => [formatPortal(portal), Promise.withResolvers<void>()]),
  );

  const describeAll = async (path: Path, entries: readonly LunEntry[]): Promise<void> => {
    const atOnce = limiter(lunsAtOnce);
    await Promise.all(
      entries.map(({ lun, raw, addressing }) => {
        if (lun === undefined) {
          warnings.push(`${path.target} has a LUN ${raw}h, whose addressing method is not supported`);
          return undefined;
        }
        return atOnce(() => {
          const key = `${path.target.toLowerCase()} ${lun}`;
          const next = describeOver(path, { lun, raw, addressing }, luns.get(key), wants);
          luns.set(key, next);
          return next;
        });
      }),
    );
  };

  const listLuns = async (session: Session, target: string, portal: Portal): Promise<void> => {
    const path = { session, portal, target, timeouts: 0 };
    const seen = new Set<string>();
    for (let lists = 0; lists < maxLists; lists += 1) {
      const entries = await session.reportLuns();
      listed.set(target.toLowerCase(), target);
      await describeAll(
        path,
        entries.filter(({ raw }) => !seen.has(raw)),
      );
      if (!session.lunsHaveChanged) return;
      for (const { raw } of entries) seen.add(raw);
    }
    warnings.push(`${target} changes its list of LUNs all the time, so some LUNs may be missing here`);
  };

  const visit = visitOnce(async (target, portal) => {
    const where = formatPortal(portal);
    if (dead.has(where)) return false;
    let session: Session;
    try {
      session = await login({
        portal,
        target,
        initiatorName,
        ...credentials(config),
        timeout: asked.has(where) ? timeout : advertisedTimeout,
        signal,
      });
    } catch (error) {
      failures.push(error);
      // If the portal has answered other requests, only this target fails.
      if (!answered(error) && !alive.has(where)) dead.add(where);
      return false;
    }
    alive.add(where);
    try {
      await listLuns(session, target, portal);
    } catch (error) {
      failures.push(error);
    } finally {
      await session.close();
    }
    return true;
  });

  /** Visits the targets that one portal has listed. */
  const visitAll = async (from: Portal, targets: readonly DiscoveredTarget[]): Promise<void> => {
    const chosen = targets.filter(({ name }) => takesAll || wanted.has(name.toLowerCase()));
    await Promise.all(
      chosen.map(async ({ name, portals }) => {
        const usable = portals.filter((portal) => !isUnscopedLinkLocal(portal));
        const reached = await Promise.all(
          usable.map(async (portal) => {
            await asked.get(formatPortal(portal))?.promise;
            return visit(name, portal);
          }),
        );
        // Behind a relay or NAT, the target lists addresses that this host cannot reach.
        if (!reached.includes(true)) await visit(name, from);
      }),
    );
  };

  const started: Promise<void>[] = [];
  const discovery = await discover(config, initiatorName, signal, (from, answer) => {
    (answer instanceof Error && !answered(answer) ? dead : alive).add(formatPortal(from));
    asked.get(formatPortal(from))?.resolve();
    if (!(answer instanceof Error)) started.push(visitAll(from, answer));
  });
  await Promise.all(started);

  // Also try the configured targets that no portal has listed, because some targets are hidden and some
  // portals refuse discovery.
  const named = config.iqns.filter((name) => name !== '*');
  const refusing = discovery.failures.filter(({ error }) => answered(error)).map((failure) => failure.asked);
  const listedNames = new Set(
    discovery.answers.flatMap(({ targets }) => targets.map(({ name }) => name.toLowerCase())),
  );
  const unlisted = named.filter((name) => !listedNames.has(name.toLowerCase()));
  await Promise.all([
    ...unlisted.flatMap((name) => discovery.answers.map((answer) => visit(name, answer.asked))),
    ...named.flatMap((name) => refusing.map((portal) => visit(name, portal))),
  ]);

  const allFailures = [...discovery.failures.map(({ error }) => error), ...failures];
  return {
    answers: discovery.answers,
    luns: await Promise.all(luns.values()),
    targets: [...listed.values()],
    failures: allFailures,
    warnings: [...new Set([...discovery.warnings, ...warnings, ...allFailures.map(sentenceOf)])],
  };
}

/** A session with a target over one of its portals. */
interface Path {
  readonly session: Session;
  readonly portal: Portal;
  readonly target: string;
  /** The number of LUNs that did not answer in time. */
  timeouts: number;
}

/** Describes a LUN over one more path. If an earlier path has described it, only compares the SCSI id. */
async function describeOver(
  path: Path,
  entry: LunDescription['entry'],
  before: Promise<Lun> | undefined,
  wanted: Parameters<typeof describeLun>[2],
): Promise<Lun> {
  const { session, portal } = path;
  const known = await before;
  if (path.timeouts >= maxTimeouts) return known ?? { ...skipped(path, entry), ...seenThrough(path) };
  if (known === undefined || known.problem !== undefined) {
    const description = await describeLun(session, entry, wanted);
    if (description.timedOut === true) path.timeouts += 1;
    const fails = known !== undefined && description.problem !== undefined;
    return fails
      ? { ...known, portals: [...known.portals, portal] }
      : { ...description, ...seenThrough(path) };
  }
  try {
    const identity = await identify(session, known);
    return identity?.id === known.identity?.id
      ? { ...known, portals: [...known.portals, portal] }
      : { ...known, otherPortals: [...known.otherPortals, portal] };
  } catch (error) {
    if (isTimeout(error)) path.timeouts += 1;
    // This path fails now. The rows list only the portals that showed the LUN.
    return known;
  }
}

function seenThrough({ target, portal }: Path): Pick<Lun, 'target' | 'portals' | 'otherPortals'> {
  return { target, portals: [portal], otherPortals: [] };
}

function skipped({ portal, timeouts }: Path, entry: LunDescription['entry']): LunDescription {
  const where = formatPortal(portal);
  return {
    entry,
    problem: `it was not asked, since ${timeouts} LUNs before it did not answer at portal ${where}`,
  };
}

/** Whether the portal answered, even if it refused the request. */
function answered(error: unknown): boolean {
  return (
    error instanceof IscsiError &&
    (error.step === 'login' || error.step === 'discovery') &&
    error.kind !== 'timeout' &&
    error.kind !== 'aborted'
  );
}
