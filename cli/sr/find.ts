import { isUuid } from '../../src/uuid.ts';
import { type AttachedSr, findAttached, getAttached, listAttached } from '../../volume/attached/attached.ts';

/** A shorter beginning of a uuid is not accepted, because it may be a typing error. */
const shortest = 4;

/** All attached SRs, sorted by name. */
export function attachedSrs(): readonly AttachedSr[] {
  return listAttached()
    .flatMap((uuid) => findAttached(uuid) ?? [])
    .sort((a, b) => a.name.localeCompare(b.name) || a.uuid.localeCompare(b.uuid));
}

/**
 * Finds an attached SR by its uuid, by the beginning of its uuid, or by its name.
 *
 * @throws Error if there is no such SR, or several.
 */
export function findSr(named: string): AttachedSr {
  const sr = findAttached(named) ?? chooseSr(attachedSrs(), named);
  if (sr !== undefined || isUuid(named)) return sr ?? getAttached(named);
  const names = attachedSrs().map(({ name, uuid }) => `${JSON.stringify(name)} (${uuid})`);
  throw new Error(
    `The SR ${JSON.stringify(named)} is not attached on this host. ${names.length === 0 ? 'Attach it first (xe pbd-plug).' : `These are: ${names.join(', ')}`}`,
  );
}

/**
 * Chooses one of some SRs in the same way.
 *
 * @throws Error if there are several such SRs.
 */
export function chooseSr<S extends Pick<AttachedSr, 'uuid' | 'name'>>(
  srs: readonly S[],
  named: string,
): S | undefined {
  const begins = (uuid: string): boolean => named.length >= shortest && uuid.startsWith(named.toLowerCase());
  const found = srs.filter(({ uuid, name }) => name === named || begins(uuid));
  if (found.length <= 1) return found[0];
  const meant = found.map(({ uuid }) => uuid).join(', ');
  throw new Error(`${JSON.stringify(named)} can be any of these SRs, so name one by its uuid: ${meant}`);
}

/** Whether an attached SR has exactly this name. */
export function isSrName(word: string): boolean {
  return attachedSrs().some(({ name }) => name === word);
}
