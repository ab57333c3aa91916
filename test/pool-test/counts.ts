/** Judges the answers of a guest (guest/init.cc). */

/** The state of one disk. */
export interface Count {
  /** Changes whenever the guest opens the disk again. */
  readonly writer: string;
  /** The writes that the guest found when it opened the disk. */
  readonly found: number;
  /** The writes that the disk has acknowledged until now. */
  readonly written: number;
}

/** By the guest's names of its disks. */
export type Counts = ReadonlyMap<string, Count>;

/** The guest has seen wrong data or an I/O error, or a disk lacks a write that it had acknowledged. */
export class LostData extends Error {}

/**
 * Reads an answer, and compares it with an earlier one.
 *
 * @throws LostData
 */
export function judgeAnswer(answer: string, before: Counts): Counts {
  const counts = new Map<string, Count>();
  for (const report of answer.split(';').slice(1)) {
    const [name = '', writer = '', found, written, ...words] = report.trim().split(' ');
    if (words.length > 0) throw new LostData(`${name} ${words.join(' ')}`);
    const count = { writer, found: Number(found), written: Number(written) };
    const earlier = before.get(name);
    const kept = earlier?.writer === writer ? count.written : count.found;
    if (!(kept >= (earlier?.written ?? 0)))
      throw new LostData(`${name} had acknowledged ${earlier?.written} writes, and has ${kept}`);
    counts.set(name, count);
  }
  return counts;
}
