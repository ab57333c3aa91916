/** Makes an SR in a folder, and runs qcow2 volumes on it. Disposal stops them. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { datapathCaller, volumeCaller } from '../test/support/xapi.ts';
import type { DiskPlaces } from './disk-places.ts';

export interface RunningVolume {
  /** The parameters of its calls. */
  readonly disk: { readonly uri: string; readonly domain: string };
  /** The URI of its NBD server. */
  readonly server: string;
}

export interface RunningVolumes extends AsyncDisposable {
  start(bytes: number): Promise<RunningVolume>;
}

export async function runVolumes({ images, environment }: DiskPlaces): Promise<RunningVolumes> {
  const [volumes, disks] = [volumeCaller(environment), datapathCaller('qcow2+file', environment)];
  const path = join(images, 'sr');
  mkdirSync(path);
  const configuration = await volumes('SR.create', {
    uuid: crypto.randomUUID(),
    configuration: { provider: 'path', path },
    name: 'bench',
    description: '',
  });
  const sr = await volumes('SR.attach', { configuration });
  const running = new AsyncDisposableStack();
  return {
    async start(bytes) {
      const volume = { sr, name: 'disk', description: '', size: BigInt(bytes), sharable: false };
      const disk = { uri: (await volumes('Volume.create', volume)).uri[0] ?? '', domain: '1' };
      await disks('Datapath.activate', disk);
      running.defer(async () => void (await disks('Datapath.deactivate', disk)));
      const { implementations } = await disks('Datapath.attach', disk);
      return {
        disk,
        server: implementations.flatMap((each) => (each[0] === 'Nbd' ? [each[1].uri] : [])).join(),
      };
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
