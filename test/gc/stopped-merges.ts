import { join } from 'node:path';
import { expect } from 'vitest';
import { readVolumeAttribute, withFile } from '../../volume/images/attributes.ts';
import { checkImageFile } from '../support/disk.ts';
import type { VolumeHost } from '../support/volume-host.ts';
import { collectGarbage } from './collector.ts';

/**
 * A merge that gives way kills its tool, which may have counted a cluster of the parent and not used it yet. The next
 * pass must free that. All other images must be in order before this pass, because it can merge their faults away.
 */
export async function completeStoppedMerges(host: VolumeHost): Promise<void> {
  for (const file of listFiles(host)) if (!isHalfMerged(file)) checkImageFile(file);
  if (listFiles(host).some(isHalfMerged)) await collectGarbage(host);
  expect(listFiles(host).filter(isHalfMerged)).toEqual([]);
}

function listFiles(host: VolumeHost): readonly string[] {
  return host.images().map((name) => join(host.path, 'images', name));
}

function isHalfMerged(file: string): boolean {
  return withFile(file, readVolumeAttribute) === 'merging';
}
