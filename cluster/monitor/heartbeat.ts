/** Writes this host's slot on one LUN. */
import { isDeepStrictEqual } from 'node:util';
import { byFastestPath } from '../reservations/any-path.ts';
import type { Key, LunPath } from '../reservations/index.ts';
import { requireSameLun } from '../reservations/lun-identity.ts';
import type { News, Slot } from '../witness/slot.ts';
import { chooseSlot, writeSlot } from '../witness/slot-area.ts';
import type { View } from '../witness/view.ts';
import { type Answers, withFirst } from './lun-reader.ts';

export type Content = News & Pick<Slot, 'state' | 'outlivesGap'>;

export class Heartbeat {
  /** The latest slot, also if its write has failed, because it may have reached the LUN. Undefined while this host has no slot. */
  own: Slot | undefined;
  /** The latest slot that the array has flushed. */
  durable: Slot | undefined;
  /** How many heartbeats in a row the array has refused although it listed this host's key. */
  refusals = 0;
  readonly #key: Key;

  constructor(key: Key) {
    this.#key = key;
  }

  /** Continues with the slot of an earlier monitor in this boot. */
  adopt(view: View): void {
    const found = this.#find(view);
    if (found?.state !== 'left') this.own ??= found;
  }

  /**
   * Writes the next heartbeat. The first one begins a new life.
   *
   * @param configured the hosts of the cluster.
   * @returns false if this host has no slot, or the array has no space for the write.
   * @throws PluginError `LunSilent`, also if no path is registered.
   */
  async write(
    paths: readonly LunPath[],
    answers: Answers,
    view: View,
    configured: readonly number[],
    content: Content,
  ): Promise<boolean> {
    const index = chooseSlot(view.places, this.#key, [...new Set([...configured, ...view.registered])]);
    if (index === undefined) return false;
    const slot =
      this.own === undefined
        ? this.#begin(view, content)
        : { ...this.own, ...content, beat: this.own.beat + 1 };
    const hasSlot = this.own !== undefined || this.#find(view) !== undefined;
    if (hasSlot) this.own = slot;
    // A flush empties the array's whole cache. So only a new state and new verdicts get one.
    const isDurable =
      slot.state !== this.durable?.state || !isDeepStrictEqual(slot.verdicts, this.durable.verdicts);
    let isRefused = false;
    const outcome = await byFastestPath(withFirst(paths, answers.path), async (path) => {
      if (path.name !== answers.path.name) await requireSameLun(path);
      const written = await writeSlot(path, answers.blockSize, index, slot, { isDurable });
      if (written !== 'conflict') return written;
      isRefused = true;
      throw new Error(`${path.name} is not registered`);
    }).catch((error: unknown) => {
      this.refusals = isRefused && answers.found.own > 0 ? this.refusals + 1 : 0;
      throw error;
    });
    this.refusals = 0;
    if (outcome === 'full') return false;
    this.own = slot;
    if (isDurable) this.durable = slot;
    return true;
  }

  /** A new life keeps only the finished fences of the last one. Its other verdicts belonged to locks that are gone. */
  #begin(view: View, content: Content): Slot {
    const last = this.#find(view);
    const verdicts = last?.verdicts.filter(({ stage }) => stage === 'over') ?? [];
    return { ...content, verdicts, key: this.#key, life: (last?.life ?? 0) + 1, beat: 0 };
  }

  #find({ places }: View): Slot | undefined {
    return places.filter((place) => typeof place === 'object').find(({ key }) => key === this.#key);
  }
}
