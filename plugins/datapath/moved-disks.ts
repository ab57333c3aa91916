/** Calls whose URI a merge has outdated. The disk keeps its uuid, but may have another image or format. */
import { isDeepStrictEqual } from 'node:util';
import { isGuest } from '../../datapath/disks/domains.ts';
import { diskOf, type Implementation } from '../../datapath/disks/driver.ts';
import type { Address } from '../../datapath/schemes/address.ts';
import { findScheme } from '../../datapath/schemes/index.ts';
import { log } from '../../src/posix/log.ts';
import { PluginError } from '../../src/smapi/errors.ts';

/** How often one call follows its disk. Each merge of a chain can move the disk once. */
const moves = 32;

/**
 * Runs the work of a call. If a guest's disk has another image by now, runs it again with the new URI.
 *
 * @param isAttached whether the guest relies on the answer of an earlier attach.
 * @throws as `work`; as findCurrentUri.
 */
export async function followDisk<T>(
  first: Address,
  domain: string,
  isAttached: boolean,
  work: (address: Address) => Promise<T>,
): Promise<T> {
  for (let address = first, count = 0; ; count++) {
    try {
      return await work(address);
    } catch (error) {
      const isStale = error instanceof PluginError && ['ImageMissing', 'ImageFrozen'].includes(error.name);
      const next = isStale && isGuest(domain) && count < moves ? await findCurrent(address) : undefined;
      // The same URI gets one more attempt, because the search has recovered a merge that died.
      if (next === undefined || (next.uri === address.uri && count > 0)) throw error;
      if (isAttached && !(await isReachedAlike(first, next))) throw error;
      if (next.uri !== address.uri) log('info', `the disk ${address.uri} is now ${next.uri}`);
      address = next;
    }
  }
}

async function findCurrent({ scheme, uri }: Address): Promise<Address | undefined> {
  const { findCurrentUri } = await import('../../volume/volumes/current-uri.ts');
  const current = await findCurrentUri(scheme.withDriver((driver) => diskOf(driver, uri)));
  const found = current === undefined ? undefined : findScheme(current);
  return current === undefined || found === undefined ? undefined : { scheme: found, uri: current };
}

/** Whether a guest that was attached to the first address reaches the second. One of tapback reaches only tapdisks. */
async function isReachedAlike(first: Address, second: Address): Promise<boolean> {
  const attached = await xenDiskOf(first);
  return attached === undefined || isDeepStrictEqual(attached, await xenDiskOf(second));
}

async function xenDiskOf({ scheme, uri }: Address): Promise<Implementation | undefined> {
  const all = await scheme.withDriver((driver) => driver.listImplementations(diskOf(driver, uri)));
  return all.find(([kind]) => kind === 'XenDisk');
}
