/** Volumes that are branched while guests read them. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { runningFaultPoints } from '../../volume/trees/fault-points.ts';
import { checkConsistent } from '../support/consistency.ts';
import { eachPoint } from '../support/crash-matrix.ts';
import type { Guest } from '../support/guest.ts';
import { Guests } from '../support/guests.ts';
import { hasBlktap } from '../support/vhd.ts';
import { VolumeHost } from '../support/volume-host.ts';

const MiB = 1 << 20;

const formats = hasBlktap ? (['qcow2', 'vhd'] as const) : (['qcow2'] as const);

describe.each(formats)('a disk in %s that guests of two hosts read', (format) => {
  let hosts: readonly VolumeHost[];
  let guests: readonly Guests[];
  let sr: string;
  let volume: Volume;
  beforeEach(async () => {
    const host = new VolumeHost();
    hosts = [host, new VolumeHost(host)];
    guests = hosts.map((each) => new Guests(each, format));
    sr = await host.makeSr({ 'image-format': format });
    await hosts[1]?.attachSr();
    volume = await host.makeVolume(BigInt(4 * MiB));
    const writer = await (guests[0] as Guests).start(volume);
    await writer.write(1, 0);
    await (guests[0] as Guests).stop(volume, writer);
  });
  afterEach(() => {
    const left = guests.flatMap((each) => each.kill());
    for (const host of hosts.toReversed()) host[Symbol.dispose]();
    expect(left).toEqual([]);
  });

  const read = (): Promise<readonly Guest[]> =>
    Promise.all(guests.map((each) => each.start({ ...volume, read_write: false })));

  async function leave(readers: readonly Guest[]): Promise<void> {
    for (const [index, reader] of readers.entries()) {
      await reader.expect(1, 0);
      await guests[index]?.stop(volume, reader);
    }
  }

  it('is snapshotted and cloned meanwhile, and written only afterwards', async () => {
    const [host, other] = hosts as [VolumeHost, VolumeHost];
    const [here] = guests as [Guests];
    const readers = await read();
    const { key } = volume;
    const snapshots = [
      await host.call('Volume.snapshot', { sr, key }),
      await other.call('Volume.snapshot', { sr, key }),
    ];
    const clone = await host.call('Volume.clone', { sr, key });
    expect(await here.stat(volume)).toMatchObject({ uri: volume.uri, read_write: true });
    const ofClone = await here.start(clone);
    await ofClone.expect(1, 0);
    await ofClone.write(2, 0);
    await here.stop(clone, ofClone);
    await expect(here.start(volume)).rejects.toThrow('VolumeInUse');
    await leave(readers);

    const writer = await here.start(volume);
    await writer.write(3, MiB);
    await here.stop(volume, writer);
    expect(await here.content(volume)).toEqual([1, 3, 0, 0]);
    for (const snapshot of snapshots) expect(await here.content(snapshot)).toEqual([1, 0, 0, 0]);
    expect(await here.content(clone)).toEqual([2, 0, 0, 0]);
    checkConsistent(host);
    for (const each of await host.call('SR.ls', { sr })) {
      await host.call('Volume.destroy', { sr, key: each.key });
    }
    expect(host.images()).toEqual([]);
  });

  // Those of the disk's own process are not passed: it has no part in it.
  const faults = runningFaultPoints['live-snapshot'].filter((fault) => !fault.startsWith('live.'));
  eachPoint(faults, String, { index: 0, of: 3 })(
    'is as it was where a snapshot is killed after %s',
    async (fault) => {
      const [host] = hosts as [VolumeHost];
      const [here] = guests as [Guests];
      const readers = await read();
      const { key } = volume;
      await host.die(fault, 'Volume.snapshot', { sr, key });
      const snapshot = await host.call('Volume.snapshot', { sr, key });
      await leave(readers);
      const writer = await here.start(volume);
      await writer.write(2, MiB);
      await here.stop(volume, writer);
      expect(await here.content(volume)).toEqual([1, 2, 0, 0]);
      expect(await here.content(snapshot)).toEqual([1, 0, 0, 0]);
      checkConsistent(host);
    },
  );
});
