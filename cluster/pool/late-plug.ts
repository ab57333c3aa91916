/** Plugs the SRs that xapi could not plug at the boot, because the other hosts or the array started later. xapi tries only twice. */
import { setTimeout as sleep } from 'node:timers/promises';
import { log } from '../../src/posix/log.ts';
import { messageOf } from '../../src/text/error-message.ts';

/** The uuids of SRs. `all` until xapi has finished its start. */
export type Awaited = readonly string[] | 'all';

export interface LatePlugHost {
  /** The SRs that this host has not had since its boot. An SR that an admin unplugs later is not among them. */
  readAwaited(): Promise<Awaited>;
  saveAwaited(srs: readonly string[]): void;
  /** Our SRs that are not plugged on this host. Undefined until xapi has finished its start. */
  listUnplugged(): Promise<readonly string[] | undefined>;
  plug(sr: string): Promise<void>;
  /** Starts the halted VMs that have `auto_poweron` and a disk on one of these SRs. */
  startVms(srs: readonly string[]): Promise<void>;
}

/** Milliseconds between two checks. The pause doubles with each failure. */
const [shortestPause, longestPause] = [5_000, 120_000];

export async function plugLate(
  host: LatePlugHost,
  isQuorate: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  let awaited: Awaited | undefined;
  let said = '';
  for (
    let pause = shortestPause;
    !signal.aborted;
    await sleep(pause, undefined, { signal }).catch(() => {})
  ) {
    try {
      awaited ??= await host.readAwaited();
      if (awaited === 'all' || (awaited.length > 0 && isQuorate())) awaited = await plugOnce(host, awaited);
      if (awaited.length === 0) return;
      pause = shortestPause;
    } catch (error) {
      if (messageOf(error) !== said) log('info', `an SR stays unplugged for now: ${messageOf(error)}`);
      [awaited, said, pause] = [undefined, messageOf(error), Math.min(2 * pause, longestPause)];
    }
  }
}

/** Returns the SRs that are still awaited. Rejects with the first failure, after it has tried all SRs. */
async function plugOnce(host: LatePlugHost, awaited: Awaited): Promise<Awaited> {
  const unplugged = await host.listUnplugged();
  if (unplugged === undefined) return awaited;
  if (awaited === 'all') {
    host.saveAwaited(unplugged);
    return unplugged;
  }
  const failures = new Map<string, unknown>();
  for (const sr of awaited.filter((each) => unplugged.includes(each))) {
    await host.plug(sr).then(
      () => log('info', `the SR ${sr} is plugged, which was not possible at the boot`),
      (error: unknown) => failures.set(sr, error),
    );
  }
  const plugged = awaited.filter((sr) => !failures.has(sr));
  if (plugged.length > 0) await host.startVms(plugged);
  host.saveAwaited([...failures.keys()]);
  for (const error of failures.values()) throw error;
  return [];
}
