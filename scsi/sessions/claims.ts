/**
 * Records which LUNs of this host need which sessions. So the release of one LUN does not end a session that
 * another LUN needs, even before that LUN is mounted.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { removeFile, writeFileAtomically } from '../../src/atomic-file.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { findRecord } from './database.ts';
import { stateFolder } from './locks.ts';
import type { KernelTarget, Session } from './model.ts';
import { portalName } from './sessions.ts';
import { isReferencedBySm, isSharedWithSm } from './sm-references.ts';

interface ClaimedTarget {
  /** In lower case. */
  readonly iqn: string;
  /** The number of the LUN at the target, in the format of REPORT LUNS. */
  readonly rawLun?: string;
  /** Numbers of the sessions that existed before any LUN needed them. This plugin does not end them. */
  readonly strangers?: readonly number[];
  /** The portals whose sessions this plugin ends. A record cannot tell, because each discovery replaces it. */
  readonly portals?: readonly string[];
}

interface Claim {
  readonly scsiId: string;
  readonly targets: readonly ClaimedTarget[];
}

/**
 * Records that a LUN needs the sessions with a target, in addition to its other sessions. Sessions of sm become ours,
 * because sm leaves the logout to the last user of the target.
 *
 * @param present the current sessions with the target.
 * @returns whether this is a new claim of the LUN.
 */
export function claimTarget(
  scsiId: string,
  { iqn, rawLun, portals }: Pick<KernelTarget, 'iqn' | 'rawLun' | 'portals'>,
  present: readonly Session[],
): boolean {
  const claimed = claimedTargets(scsiId);
  const others = claimed.filter((target) => target.iqn !== iqn.toLowerCase());
  makeHostFolder(claimsFolder());
  const earlier = readClaims()
    .flatMap(({ targets }) => targets)
    .filter((target) => target.iqn === iqn.toLowerCase());
  const [first] = earlier;
  const found = first === undefined ? present.map(({ id }) => id) : (first.strangers ?? []);
  const isInherited = isReferencedBySm(iqn);
  const own = isInherited
    ? [...portals, ...present]
    : portals.filter((portal) => findRecord(iqn, portal)?.ours !== false);
  const target = {
    iqn: iqn.toLowerCase(),
    ...(rawLun === undefined ? {} : { rawLun }),
    strangers: isInherited ? [] : found,
    portals: [...new Set([...earlier.flatMap((each) => each.portals ?? []), ...own.map(portalName)])],
  };
  writeClaim({ scsiId, targets: [...others, target] });
  return others.length === claimed.length;
}

/** The number by which a target should show a LUN; undefined if it is unknown. */
export function claimedLun(scsiId: string, iqn: string): string | undefined {
  return claimedTargets(scsiId).find((target) => target.iqn === iqn.toLowerCase())?.rawLun;
}

/** Records that a LUN no longer needs the sessions with a target. */
export function dropTarget(scsiId: string, iqn: string): void {
  const targets = claimedTargets(scsiId).filter((target) => target.iqn !== iqn.toLowerCase());
  if (targets.length > 0) writeClaim({ scsiId, targets });
  else dropClaim(scsiId);
}

/** Records that a LUN no longer needs any session. */
export function dropClaim(scsiId: string): void {
  removeFile(claimFile(scsiId));
}

/**
 * Whether a session ends with the last LUN that needs it: it was made for a LUN, earlier for other LUNs of the same
 * target, or by sm. False if there is no claim.
 */
export function wasMadeFor(scsiId: string, session: Session): boolean {
  const { id, iqn } = session;
  const target = claimedTargets(scsiId).find((each) => each.iqn === iqn.toLowerCase());
  if (target === undefined || target.strangers?.includes(id) === true) return false;
  if (target.portals?.includes(portalName(session)) === true) return true;
  return isSharedWithSm(iqn) || findRecord(iqn, session)?.ours === true;
}

/** Whether another LUN than `scsiId` needs the sessions with a target. */
export function isClaimed(iqn: string, scsiId: string): boolean {
  return readClaims().some(
    (claim) => claim.scsiId !== scsiId && claim.targets.some((target) => target.iqn === iqn.toLowerCase()),
  );
}

/** The targets whose sessions a LUN needs. */
export function claimedTargets(scsiId: string): readonly ClaimedTarget[] {
  return readClaims().find((claim) => claim.scsiId === scsiId)?.targets ?? [];
}

function writeClaim(claim: Claim): void {
  writeFileAtomically(claimFile(claim.scsiId), `${JSON.stringify(claim)}\n`);
}

function readClaims(): readonly Claim[] {
  let names: readonly string[];
  try {
    names = readdirSync(claimsFolder());
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return [];
  }
  return names
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => {
      try {
        return JSON.parse(readFileSync(`${claimsFolder()}/${name}`, 'utf8')) as Claim;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT' || error instanceof SyntaxError) return [];
        // Fail, because an unreadable claim may protect a session.
        throw error;
      }
    });
}

function claimsFolder(): string {
  return `${stateFolder()}/luns`;
}

function claimFile(scsiId: string): string {
  return `${claimsFolder()}/${createHash('sha256').update(scsiId).digest('hex').slice(0, 32)}.json`;
}
