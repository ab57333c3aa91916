/** Runs `gfs2-sr sr import` on a test host. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Volume } from '../../src/smapi/interface.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { VolumeHost } from '../support/volume-host.ts';
import type { Ended } from '../support/xapi.ts';

/** A host with an SR, and a folder as a file SR leaves it. */
export async function makeHost(): Promise<{ readonly host: VolumeHost; readonly folder: string }> {
  const host = new VolumeHost();
  await host.makeSr();
  const folder = join(host.folder, 'old');
  mkdirSync(folder);
  return { host, folder };
}

export function importFrom(
  host: VolumeHost,
  folder: string,
  words: readonly string[] = ['--yes'],
  environment: Readonly<Record<string, string>> = {},
): Promise<Ended> {
  return gfs2Sr(['sr', 'import', folder, '--to', host.uuid, ...words], {
    ...host.environment,
    ...environment,
  });
}

/** The volumes of the SR by their names; without xapi those are the names of the images. */
export async function volumesOf(host: VolumeHost): Promise<ReadonlyMap<string, Volume>> {
  const volumes = await host.call('SR.ls', { sr: host.uuid });
  return new Map(volumes.map((volume) => [volume.name, volume]));
}
