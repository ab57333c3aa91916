/** What the volumes of one disk must contain, and the least space that they need. */
import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs';

export const cluster = 128 << 10;
/** Bytes of the disk, and of its part that guests write. They trim all of it. */
export const [diskSize, usedSize] = [512 << 20, 24 << 20];

/** The content of a disk at one moment. */
export class Content {
  readonly parent: Content | undefined;
  readonly bytes: Buffer;
  /** For each cluster, the number of its last write; 0 for zeros. */
  readonly versions: number[];
  static #writes = 0;

  constructor(parent?: Content) {
    this.parent = parent;
    this.bytes = parent === undefined ? Buffer.alloc(usedSize) : Buffer.from(parent.bytes);
    this.versions = [...(parent?.versions ?? Array.from({ length: usedSize / cluster }, () => 0))];
  }

  write(byte: number, offset: number, length: number): void {
    this.bytes.fill(byte, offset, offset + length);
    this.versions.fill(
      ++Content.#writes,
      Math.floor(offset / cluster),
      Math.ceil((offset + length) / cluster),
    );
  }

  /** Takes whole clusters. */
  trim(offset: number, length: number): void {
    const end = Math.min(offset + length, usedSize);
    this.bytes.fill(0, offset, end);
    this.versions.fill(0, offset / cluster, end / cluster);
  }

  save(file: string): void {
    const fd = openSync(file, 'w');
    writeSync(fd, this.bytes);
    ftruncateSync(fd, diskSize);
    closeSync(fd);
  }
}

/** Bytes of the data of some contents, each cluster once. A content from which two of them descend stays, too. */
export function neededBytes(live: readonly Content[]): number {
  const children = new Map<Content, Set<Content>>();
  for (const content of live) {
    for (let each = content; each.parent !== undefined; each = each.parent)
      children.set(each.parent, (children.get(each.parent) ?? new Set()).add(each));
  }
  const forks = [...children].filter(([, found]) => found.size > 1).map(([content]) => content);
  const clusters = [...live, ...forks].flatMap(({ versions }) =>
    versions.flatMap((version, index) => (version === 0 ? [] : [`${index} ${version}`])),
  );
  return new Set(clusters).size * cluster;
}
