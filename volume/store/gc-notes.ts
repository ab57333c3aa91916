/** The findings of this host's garbage collection in an SR, until the host restarts. */
import { join } from 'node:path';
import { writeFileAtomically } from '../../src/atomic-file.ts';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { readText } from '../../src/proc.ts';

export interface GcNotes {
  /** By the uuids of images: the state in which each was last examined. */
  readonly examined: Readonly<Record<string, string>>;
  /** By the uuids of children: the merges that have failed in the last passes, and how often in a row. */
  readonly failures: Readonly<Record<string, { readonly count: number; readonly why: string }>>;
  /** How to get space, if the SR was full after the last pass. */
  readonly advice?: string | undefined;
}

export function gcFolder(): string {
  return join(hostPaths.run, 'gc');
}

export function readGcNotes(sr: string): GcNotes {
  return { examined: {}, failures: {}, ...JSON.parse(readText(join(gcFolder(), `${sr}.json`)) ?? '{}') };
}

export function changeGcNotes(sr: string, change: Partial<GcNotes>): void {
  const before = readGcNotes(sr);
  const text = JSON.stringify({ ...before, ...change });
  if (text === JSON.stringify(before)) return;
  makeHostFolder(gcFolder());
  writeFileAtomically(join(gcFolder(), `${sr}.json`), text);
}
