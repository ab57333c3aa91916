/** A host with an SR and guests for each test of a file. */
import { afterEach, beforeEach } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { Guests } from '../support/guests.ts';
import { VolumeHost } from '../support/volume-host.ts';

export interface TestSr {
  readonly host: VolumeHost;
  readonly guests: Guests;
  snapshot(volume: Pick<Volume, 'key'>): Promise<Volume>;
  destroy(...volumes: readonly Pick<Volume, 'key'>[]): Promise<void>;
}

export function useSr(): TestSr {
  let host: VolumeHost;
  let guests: Guests;
  beforeEach(() => {
    host = new VolumeHost();
    guests = new Guests(host);
  });
  afterEach(() => {
    guests.kill();
    host[Symbol.dispose]();
  });
  return {
    get host() {
      return host;
    },
    get guests() {
      return guests;
    },
    snapshot: ({ key }) => host.call('Volume.snapshot', { sr: host.uuid, key }),
    async destroy(...volumes) {
      for (const { key } of volumes) await host.call('Volume.destroy', { sr: host.uuid, key });
    },
  };
}
