/**
 * Domains, as xapi names them to datapath plugins. A guest has its number. dom0 is `0`, or `u0_<use>` for
 * each of its uses. While a disk is moved or copied to other storage, xapi passes `MIR` or `CP` with six
 * digits, which is no domain (`get_vdi_mirror` in xapi_vm_migrate.ml).
 */

/** Whether a domain is dom0. */
export function isDom0(domain: string): boolean {
  return domain === '0' || domain.startsWith('u0_');
}

/** Whether a domain is a guest that exists. */
export function isGuest(domain: string): boolean {
  return /^[1-9]\d*$/.test(domain);
}

/** Whether a name stands for a move of xapi's, and not for a domain. */
export function isMove(domain: string): boolean {
  return moveOf(domain) !== undefined;
}

/**
 * The ID of a move; undefined for a domain. A move copies to one disk and mirrors to another, both under the
 * same ID.
 */
export function moveOf(domain: string): string | undefined {
  return /^(?:MIR|CP)([0-9a-f]{6})$/.exec(domain)?.[1];
}

/** Whether a name stands for a move that copies to the disk. */
export function isCopy(domain: string): boolean {
  return isMove(domain) && domain.startsWith('CP');
}

/** Finds a domain that uses the disk, and may not write to it together with `domain`. */
export function findRival(domains: readonly string[], domain: string): string | undefined {
  // xapi attaches one disk to dom0 for several uses at once; they trust each other.
  return domains.find((other) => other !== domain && !(isDom0(other) && isDom0(domain)));
}

/**
 * The domains that still use a disk after one domain has released it.
 *
 * xenopsd passes an empty name for a guest that no longer exists. That name stands for the only guest, or for
 * none if there are several.
 */
export function withoutDomain(domains: readonly string[], domain: string): readonly string[] {
  const guests = domains.filter((other) => !isDom0(other));
  const leaving = domain === '' && guests.length === 1 ? guests[0] : domain;
  return domains.filter((other) => other !== leaving);
}

/** Describes a domain for a message. */
export function describeDomain(domain: string): string {
  if (isMove(domain)) return `a move to other storage (${domain})`;
  return isDom0(domain) ? `the control domain (${domain})` : `domain ${domain}`;
}
