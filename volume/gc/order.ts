/** Chooses the next step of a pass: the one that frees most. */
import { isWritten } from '../../formats/locks/index.ts';
import type { MergeImages } from '../catalog/mergeable.ts';
import { srImage } from '../images/lock.ts';
import { guessByCatalog, guessFreed } from '../space/needed-space.ts';
import { isLeafDue, type Work } from './work.ts';

export interface Step {
  readonly kind: 'merge' | 'return' | 'freeze';
  readonly images: MergeImages;
  /** The estimated bytes that the merge frees. */
  readonly freed: number;
}

/** The steps of one pass. Each merge is tried once, and each leaf is frozen once, so the pass ends no matter how much guests write. */
export class Order {
  readonly #folder: string;
  readonly #tried = new Set<string>();
  readonly #estimates = new Map<string, number>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** The steps that were not tried yet, the best one first. Reads images, so the caller must not hold the lock of the catalog. */
  list({ merges, leaves, returns }: Work, isFull: boolean): readonly Step[] {
    const steps = [
      ...merges.map((images) => ({ kind: 'merge', images }) as const),
      ...returns.map((images) => ({ kind: 'return', images }) as const),
      ...leaves.map((images) => ({ kind: 'freeze', images }) as const),
    ];
    return steps
      .filter((step) => !this.#tried.has(nameOf(step)))
      .map((step) => ({ ...step, freed: this.#estimate(step) }))
      .filter(
        ({ kind, images, freed }) => kind !== 'freeze' || isLeafDue(this.#folder, images, freed, isFull),
      )
      .toSorted((a, b) => b.freed - a.freed);
  }

  noteTried(step: Step): void {
    this.#tried.add(nameOf(step));
  }

  #estimate({ kind, images }: Omit<Step, 'freed'>): number {
    const name = `${images.parent.uuid} ${images.child.uuid}`;
    let freed = this.#estimates.get(name);
    // A look into an image would stall the host that writes it.
    freed ??=
      kind === 'merge' && isWritten(srImage(this.#folder, images.child))
        ? guessByCatalog(images)
        : guessFreed(this.#folder, images);
    this.#estimates.set(name, freed);
    return freed;
  }
}

function nameOf({ kind, images: { parent, child } }: Omit<Step, 'freed'>): string {
  return kind === 'merge' ? `${parent.uuid} ${child.uuid}` : `${kind} ${child.uuid}`;
}
