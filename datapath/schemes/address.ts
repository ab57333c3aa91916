/** A disk keeps its uuid, but its image and its scheme can change: by a merge before it starts, and by a snapshot or merge while it runs. */
import { findRecord, isRecorded, SchemeChanged } from '../disks/activation-state.ts';
import { diskOf } from '../disks/driver.ts';
import { type Scheme, schemes } from './index.ts';

/** A URI, and the datapath that serves it. */
export interface Address {
  readonly scheme: Scheme;
  readonly uri: string;
}

/** Each further attempt needs a whole snapshot or merge between two steps of this call. */
const attempts = 8;

/** Runs an action with the address under which this host runs a disk, or with the given one if the disk does not run. */
export async function atRunningAddress<T>(
  given: Address,
  work: (address: Address) => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work(runningAddress(given));
    } catch (error) {
      if (!(error instanceof SchemeChanged) || attempt === attempts) throw error;
    }
  }
}

function runningAddress(given: Address): Address {
  const { key, disk } = given.scheme.withDriver((driver) => diskOf(driver, given.uri));
  if (disk === undefined || !isRecorded(key)) return given;
  for (const scheme of schemes.filter((each) => each !== given.scheme)) {
    const path = scheme.withDriver(({ isRecord }) => findRecord(key, isRecord)?.path);
    if (path === undefined) continue;
    const encoded = path.split('/').map(encodeURIComponent).join('/');
    return { scheme, uri: given.uri.replace(/^[^?]*/, () => `${scheme.name}://${encoded}`) };
  }
  return given;
}
