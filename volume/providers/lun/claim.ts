/**
 * The claim of SR.create on its LUN: a label in the state `creating`, which the call renews while it runs.
 * The claim keeps a second call from the LUN, and marks what an interrupted call has left there.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { hostUuid } from '../../../src/host-uuid.ts';
import { log } from '../../../src/posix/log.ts';
import { PluginError } from '../../../src/smapi/errors.ts';
import { rest } from '../../../src/wait.ts';
import { superblockLength } from '../../layout/gfs2-superblock.ts';
import {
  decodeLabel,
  encodeLabel,
  type Label,
  type LabelState,
  labelLength,
  labelOffset,
} from '../../layout/label.ts';
import type { Content } from '../../probe/content.ts';
import type { SeenLun } from '../driver/transport.ts';

/** Milliseconds between renewals, and after which a claim without a renewal is stale. */
const renewalInterval = 4_000;
const staleAfter = 15_000;
/** Milliseconds between writing a claim and checking that no other call has written one at the same time. */
const raceWindow = 1_500;

/** A claim that this call holds. */
export interface Claim {
  /** The label that marks the claim on the LUN. */
  readonly label: Label;
  /**
   * @param found the label that is on the LUN now.
   * @throws PluginError `ClaimLost` when another call has taken the LUN over.
   */
  check(found: Label | undefined): void;
  /** Stops the renewals, and waits for one that is under way. */
  stop(): Promise<void>;
  /**
   * Removes the claim and restores the earlier content. Writes zeros if that content no longer exists.
   *
   * @param formatted whether mkfs.gfs2 has begun.
   */
  withdraw(formatted: boolean): Promise<void>;
}

/**
 * Waits until an unfinished SR.create or SR.destroy is certainly stale.
 *
 * @throws PluginError `LunInUse` if its owner is still running.
 */
export async function requireStaleClaim(lun: SeenLun, claim: string | undefined): Promise<void> {
  // This host's own call cannot be running, because this process holds the LUN's lock.
  if (claim?.split('/')[0] === hostUuid()) return;
  const before = await readArea(lun);
  for (const end = performance.now() + staleAfter; performance.now() < end;) {
    await sleep(renewalInterval);
    if (Buffer.compare(before, await readArea(lun)) !== 0) {
      throw new PluginError(
        'LunInUse',
        `Another host is making or destroying an SR on the LUN ${lun.scsiId}; wait for it, or choose another LUN.`,
      );
    }
  }
}

/**
 * Claims a LUN. Fails if the LUN has changed since it was inspected.
 *
 * @param label of the new SR.
 * @throws PluginError `ClaimLost`.
 */
export async function claimLun(lun: SeenLun, label: Omit<Label, 'state' | 'claim'>): Promise<Claim> {
  const owned: Label = { ...label, state: 'creating', claim: `${hostUuid() ?? ''}/${crypto.randomUUID()}` };
  const original = await readArea(lun);
  if (wasTaken(lun.content, decodeLabel(original))) throw lost(lun);
  const isOurs = (found: Label | undefined): boolean => found?.claim === owned.claim;
  const check = (found: Label | undefined): void => {
    if (!isOurs(found)) throw lost(lun);
  };

  // Write the whole region in one command, with the claim in the first slot, so that no old slot remains.
  const region = Buffer.alloc(labelLength);
  region.set(encodeLabel(region, owned).bytes);
  await lun.write([{ offset: labelOffset, bytes: region }]);
  await sleep(raceWindow);
  check(labelOf(await readArea(lun)));

  const renew = async (): Promise<void> => {
    const area = await readArea(lun);
    const found = labelOf(area);
    // No label: mkfs.gfs2 has cleared the region. The label of another call: `check` reports it.
    if (found !== undefined && !isOurs(found)) return;
    await lun.write([encodeLabel(area, owned)]);
  };
  const stopping = new AbortController();
  const renewing = (async () => {
    while (!stopping.signal.aborted) {
      await rest(renewalInterval, stopping.signal);
      if (stopping.signal.aborted) return;
      await renew().catch((error: unknown) =>
        log('warning', `the claim on the LUN ${lun.scsiId} was not renewed: ${(error as Error).message}`),
      );
    }
  })();
  const stop = async (): Promise<void> => {
    stopping.abort();
    await renewing;
  };
  const withdraw = async (formatted: boolean): Promise<void> => {
    await stop();
    const found = labelOf(await readArea(lun));
    if (found !== undefined && !isOurs(found)) return;
    const bytes = formatted ? new Uint8Array(labelLength + superblockLength) : original;
    await lun.write([{ offset: labelOffset, bytes }]);
  };
  return { label: owned, check, stop, withdraw };
}

async function readArea({ read }: SeenLun): Promise<Buffer> {
  return Buffer.from(await read(labelOffset, labelLength));
}

function labelOf(area: Uint8Array): Label | undefined {
  const state = decodeLabel(area);
  return state.kind === 'label' ? state.label : undefined;
}

/** Whether a label was written since the LUN was inspected. */
function wasTaken(seen: Content, found: LabelState): boolean {
  if (seen.kind === 'blank') return found.kind !== 'none';
  const known = seen.kind === 'unfinished' ? seen.label?.claim : undefined;
  return found.kind === 'label' && found.label.state !== undefined && found.label.claim !== known;
}

function lost({ scsiId }: SeenLun): PluginError {
  return new PluginError(
    'ClaimLost',
    `Another call has begun to make an SR on the LUN ${scsiId} at the same time; use the SR that it makes, or choose another LUN.`,
  );
}
