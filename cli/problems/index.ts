/** The problems of this host, and their urgency. */

/** The kinds of problems, the most urgent first. */
export const kinds = [
  /** VMs get I/O errors. */
  'lost-disk',
  /** An image is damaged. */
  'damage',
  /** An SR cannot be used. */
  'storage',
  /** Disks are paused, or about to be. */
  'full',
  /** No shared SR can be attached. */
  'cluster',
  /** The volumes of an SR cannot be created or changed. */
  'catalog',
  /** High availability would not restart some VMs. */
  'ha',
  /** A check failed. */
  'unknown',
  /** Space is running out. */
  'nearly-full',
  /** The cluster does not see a host. */
  'hosts',
  /** Some paths to a LUN, or to a host, are lost. */
  'paths',
  /** A power cut of the array could lose data that guests have flushed. */
  'write-cache',
  /** A merge keeps failing. */
  'coalescing',
  /** Garbage is not collected, or not fast enough. */
  'garbage',
  /** A part of the settings file has no effect. */
  'settings',
] as const;

/** A problem. */
export interface Problem {
  readonly kind: (typeof kinds)[number];
  /** The affected SR. */
  readonly sr?: string;
  /** The uuid of the affected image. */
  readonly image?: string;
  /** The problem, and how to fix it. */
  readonly sentence: string;
}

/** Sorts problems, the most urgent first. */
export function byUrgency(problems: readonly Problem[]): readonly Problem[] {
  return problems.toSorted((a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind));
}
