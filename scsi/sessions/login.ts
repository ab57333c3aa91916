import { setTimeout as sleep } from 'node:timers/promises';
import { readInitiatorName } from '../../src/iscsi/initiator-name.ts';
import { isUnscopedLinkLocal } from '../../src/iscsi/portal.ts';
import { log } from '../../src/posix/log.ts';
import { attempt, type Outcome } from '../disks/host-command.ts';
import { claimTarget, dropTarget } from './claims.ts';
import { prepareInitiator } from './daemon.ts';
import { deleteRecord, findRecord, nodeArguments, putRecord } from './database.ts';
import { withRecords, withTargets } from './locks.ts';
import {
  describeFailure,
  exitCodes,
  type LoginFailure,
  type Reach,
  reach,
  toLoginError,
} from './login-failure.ts';
import { endSessions } from './logout.ts';
import type { KernelTarget, Login, Session, TargetPortal } from './model.ts';
import { waitForLogins } from './pending.ts';
import { checkCredentials, loginTimeout } from './record-text.ts';
import { distinctPortals, isSamePortal, isUp, listSessions, portalName, sessionOver } from './sessions.ts';
import { withSmPaused } from './sm-calls.ts';
import { addReferences, dropReferences } from './sm-references.ts';

/**
 * Milliseconds for all portals together. iscsid handles logins mostly one by one, so a busy host needs far
 * longer than iscsid's timeout for a single login.
 */
const limit = 60_000;
/** Milliseconds until iscsid has given up on a portal that does not answer. */
const pendingLoginTimeout = (loginTimeout + 5) * 1000;
/**
 * Milliseconds until a slow login gets a connection test, and for that test. iscsid itself would retry a dead
 * portal until its own timeout.
 */
const testTimeout = 5_000;
/** Milliseconds after which an iscsiadm is killed whose result no call needs any more. */
const iscsiadmTimeout = 300_000;

/**
 * Logs in to all portals of a target at once, except those that already have a session.
 *
 * Existing sessions are used as they are. A failed portal does not affect the others. iscsid may complete a
 * slow login later.
 *
 * @param scsiId the LUN that needs the sessions. The release of another LUN does not end them.
 * @throws PluginError `InvalidConfiguration` for invalid credentials, `InitiatorMissing` without open-iscsi,
 * `TargetFailed`.
 * @throws NumberedError 68 if the target refuses this host, 140 for an unknown host name, 141 if no portal
 * accepts connections.
 */
export async function logIn(target: KernelTarget, scsiId: string): Promise<Login> {
  checkCredentials(target);
  const initiatorName = readInitiatorName();
  return await withSmPaused(async () => {
    // This comes first, because an unplug of sm that starts now counts the users before it needs its lock.
    await addReferences([target.iqn, ...listSessions(target.iqn).map(({ iqn }) => iqn)], scsiId);
    await prepareInitiator();
    return await withTargets([target.iqn], () => logInLocked(target, scsiId, initiatorName));
  });
}

async function logInLocked(target: KernelTarget, scsiId: string, initiatorName: string): Promise<Login> {
  const before = listSessions(target.iqn);
  const claimed = claimTarget(scsiId, target, before);
  const logins = await Promise.all(
    distinctPortals(target).map((portal) => logInOver(target, portal, initiatorName)),
  );
  const failures = failuresOf(logins, listSessions(target.iqn));
  // Wait for pending logins, because a session that appears later would have no record.
  if (!listSessions(target.iqn).some(isUp)) await waitForLogins([target.iqn], pendingLoginTimeout);
  const sessions = listSessions(target.iqn);
  const made = sessions.filter(
    (session) =>
      !before.some(({ id }) => id === session.id) &&
      !logins.some(({ portal, isForeign }) => isForeign && isSamePortal(session, portal)),
  );
  if (sessions.some(isUp)) return { sessions, made, failures };
  try {
    await endSessions(made);
    await deleteUnusedRecords(target);
    if (claimed) {
      await dropReferences(scsiId, target.iqn);
      dropTarget(scsiId, target.iqn);
    }
  } catch (error) {
    // The claim stays, so that the release of the LUN ends the sessions.
    log('warning', (error as Error).message);
  }
  throw toLoginError(failures);
}

/** The result of the login over one portal. */
interface PortalLogin {
  readonly portal: TargetPortal;
  /** Whether another program made the session, for example the host's boot. */
  readonly isForeign: boolean;
  readonly failure?: LoginFailure;
}

/** The failures of portals that still have no working session. */
function failuresOf(logins: readonly PortalLogin[], sessions: readonly Session[]): readonly LoginFailure[] {
  return logins.flatMap(({ portal, failure }) => {
    const session = sessionOver(sessions, portal);
    return failure === undefined || (session !== undefined && isUp(session)) ? [] : failure;
  });
}

/** Logs in over one portal, unless it has a session. */
async function logInOver(
  target: KernelTarget,
  portal: TargetPortal,
  initiatorName: string,
): Promise<PortalLogin> {
  const { iqn } = target;
  const name = portalName(portal);
  if (isUnscopedLinkLocal({ host: portal.address, port: portal.port })) {
    const sentence = `Portal ${name} is link-local, so its network is unknown. Add the interface, such as fe80::1%eth1, or remove the portal.`;
    return { portal, isForeign: false, failure: { portal: name, kind: 'unreachable', sentence } };
  }
  const present = (): Session | undefined => sessionOver(listSessions(iqn), portal);
  const watch = watchPortal(portal);
  let outcome: Outcome = { exitCode: exitCodes.sessionExists, output: '' };
  if (present() === undefined) {
    const record = await withRecords(() => putRecord(target, portal));
    const args = [...nodeArguments(iqn, record.portal), '-I', 'default', '--login'];
    outcome = await Promise.race([
      attempt('iscsiadm', args, { timeout: iscsiadmTimeout }),
      watch.failed,
      sleep(limit, { exitCode: undefined, output: `no end after ${limit / 1000} s` }, { ref: false }),
    ]);
  }
  const isForeign = outcome.exitCode === exitCodes.sessionExists;
  // A session may exist but not be up: it may be lost, or an earlier login may still be pending.
  const isPending = outcome.exitCode === 0 || isForeign;
  const end = performance.now() + limit;
  while (isPending && watch.reached() === undefined && performance.now() < end) {
    const session = present();
    if (session !== undefined && isUp(session)) return { portal, isForeign };
    await sleep(100);
  }
  if (present() !== undefined) {
    const sentence = `The session with ${iqn} over portal ${name} is lost, and the target does not accept a reconnect. Check the target and the storage network.`;
    return { portal, isForeign, failure: { portal: name, kind: 'timeout', sentence } };
  }
  const reached = watch.reached() ?? (await reach(portal, testTimeout));
  const failure = describeFailure(target, portal, initiatorName, { ...outcome, reached });
  return { portal, isForeign, failure };
}

/** A connection test of a portal with a slow login. */
interface PortalWatch {
  /** The reason why the portal does not accept connections; undefined if none is known. */
  readonly reached: () => Reach | undefined;
  /** Resolves if the portal does not accept connections, and otherwise never. */
  readonly failed: Promise<Outcome>;
}

function watchPortal(portal: TargetPortal): PortalWatch {
  let reached: Reach | undefined;
  const { promise, resolve } = Promise.withResolvers<Outcome>();
  setTimeout(async () => {
    const result = await reach(portal, testTimeout);
    if (result === 'open') return;
    reached = result;
    resolve({ exitCode: undefined, output: '' });
  }, testTimeout).unref();
  return { reached: () => reached, failed: promise };
}

/** Removes our records of portals that got no session. */
async function deleteUnusedRecords(target: KernelTarget): Promise<void> {
  await withRecords(async () => {
    const sessions = listSessions(target.iqn);
    for (const portal of distinctPortals(target)) {
      const record = findRecord(target.iqn, portal);
      if (record?.ours !== true || sessionOver(sessions, portal) !== undefined) continue;
      await deleteRecord(target.iqn, record);
    }
  });
}
