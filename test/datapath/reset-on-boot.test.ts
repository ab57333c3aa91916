/**
 * Disks that are to be at each start of their VM what they were at the first one, as xapi's storage daemon has them: open
 * before a VM starts, then the volume that the disk's names instead of itself, and close when the VM is off
 * (vdi_epoch_begin, vdi_attach_common and vdi_epoch_end in ocaml/xapi-storage-script/main.ml).
 */
import { describe, expect, it } from 'vitest';
import type { Volume } from '../../src/smapi/interface.ts';
import { imageFaultPoints } from '../../volume/trees/fault-points.ts';
import { checkConsistent } from '../support/consistency.ts';
import { fill, formatOf, runs } from '../support/disk.ts';
import { long } from '../support/long.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { diskProcesses, Host } from './host.ts';

const written = '1x4096 0x1044480';

/** A VM with a disk that holds something. */
class Machine {
  readonly host: VolumeHost;
  readonly key: string;

  constructor(host: VolumeHost, key: string) {
    this.host = host;
    this.key = key;
  }

  static async make(host: VolumeHost, format: string): Promise<Machine> {
    await host.makeSr({ 'image-format': format });
    const volume = await host.makeVolume();
    fill(volume, 1, 0, 4096);
    return new Machine(host, volume.key);
  }

  /** The datapath of a volume, and its URI. */
  datapathOf(volume: Volume): { readonly datapath: Host; readonly uri: string } {
    const datapath = new Host(this.host.environment.GFS2_SR_RUN_DIR, `${formatOf(volume)}+file`);
    return { datapath, uri: volume.uri[0] ?? '' };
  }

  async stat(key = this.key): Promise<Volume> {
    return await this.host.call('Volume.stat', { sr: this.host.uuid, key });
  }

  /** The volume that the VM runs on. */
  async running(): Promise<Volume> {
    const volume = await this.stat();
    const clone = volume.keys['clone-on-boot'];
    return clone === undefined ? volume : await this.stat(clone);
  }

  async start(persistent: boolean): Promise<void> {
    const { datapath, uri } = this.datapathOf(await this.stat());
    await datapath.call('Datapath.open', { uri, persistent });
  }

  /** Has a start die at a step. */
  async dieStarting(fault: string): Promise<void> {
    const { datapath, uri } = this.datapathOf(await this.stat());
    const environment = { GFS2_SR_FAULT: fault };
    const ended = await datapath.start('Datapath.open', { uri, persistent: false }, { environment });
    expect([fault, ended.signal]).toEqual([fault, 'SIGKILL']);
  }

  async stop(): Promise<void> {
    const { datapath, uri } = this.datapathOf(await this.stat());
    await datapath.call('Datapath.close', { uri });
  }

  /** The keys of all volumes of the SR. */
  async list(): Promise<readonly string[]> {
    return (await this.host.call('SR.ls', { sr: this.host.uuid })).map(({ key }) => key);
  }
}

describe.each(['raw', 'qcow2'])('a disk in %s that forgets what its VM has written', (format) => {
  it('holds at each start what it held at first, also after a VM that was not shut down', async () => {
    using host = new VolumeHost();
    const machine = await Machine.make(host, format);
    for (const orderly of [true, false, false, true]) {
      await machine.start(false);
      const running = await machine.running();
      expect(running.key).not.toBe(machine.key);
      expect(runs(running)).toBe(written);
      fill(running, 2, 0, 8192);
      if (orderly) await machine.stop();
    }
    expect(await machine.list()).toEqual([machine.key]);
    expect(runs(await machine.running())).toBe(written);
    checkConsistent(host);
  });

  it('keeps all when it is to keep it from now on, whatever was left of its last VM', async () => {
    using host = new VolumeHost();
    const machine = await Machine.make(host, format);
    await machine.start(false);
    fill(await machine.running(), 2, 0, 8192);
    // Its host is lost.
    await machine.start(true);
    expect((await machine.running()).key).toBe(machine.key);
    fill(await machine.running(), 3, 0, 8192);
    await machine.stop();
    await machine.start(true);
    expect(runs(await machine.running())).toBe('3x8192 0x1040384');
    expect(await machine.list()).toEqual([machine.key]);
    checkConsistent(host);
  });

  it('starts after a start that was killed at any step', long, async () => {
    using host = new VolumeHost();
    const machine = await Machine.make(host, format);
    for (const fault of imageFaultPoints.clone) await machine.dieStarting(fault);
    await machine.start(false);
    for (const fault of ['destroy.rows', 'destroy.removed']) {
      await machine.dieStarting(fault);
      await machine.start(false);
    }
    expect(runs(await machine.running())).toBe(written);
    expect(await machine.list()).toHaveLength(2);
    await machine.stop();
    expect(await machine.list()).toEqual([machine.key]);
    checkConsistent(host);
  });
});

it('a start ends what the last VM has left running on this host', async () => {
  using host = new VolumeHost();
  const machine = await Machine.make(host, 'qcow2');
  await machine.start(false);
  const { datapath, uri } = machine.datapathOf(await machine.running());
  await datapath.call('Datapath.activate', { uri, domain: '5' });
  const environment = { GFS2_SR_FAULT: 'deactivate.disconnected' };
  const ended = await datapath.start('Datapath.deactivate', { uri, domain: '5' }, { environment });
  expect([ended.signal, diskProcesses(host.folder).length]).toEqual(['SIGKILL', 1]);
  await machine.start(false);
  expect(diskProcesses(host.folder)).toEqual([]);
  expect(await machine.list()).toHaveLength(2);
});

it('starts at once leave one clone', async () => {
  using host = new VolumeHost();
  const machine = await Machine.make(host, 'qcow2');
  for (let round = 0; round < 5; round += 1) {
    await Promise.all([1, 2, 3, 4].map(() => machine.start(false)));
    expect((await machine.list()).toSorted()).toEqual(
      [machine.key, (await machine.running()).key].toSorted(),
    );
  }
});

it('a snapshot runs on a clone like a disk, and leaves none', async () => {
  using host = new VolumeHost();
  const disk = await Machine.make(host, 'qcow2');
  const { key } = await host.call('Volume.snapshot', { sr: host.uuid, key: disk.key });
  const machine = new Machine(host, key);
  await machine.start(false);
  expect((await machine.running()).key).not.toBe(key);
  await machine.stop();
  expect((await machine.list()).toSorted()).toEqual([disk.key, key].toSorted());
});

it('a volume that names another disk as its clone leaves that alone', async () => {
  using host = new VolumeHost();
  const machine = await Machine.make(host, 'qcow2');
  const other = await host.makeVolume();
  await host.call('Volume.set', { sr: host.uuid, key: machine.key, k: 'clone-on-boot', v: other.key });
  await machine.start(true);
  expect((await machine.running()).key).toBe(machine.key);
  expect(await machine.list()).toContain(other.key);
});

it('a disk that resets at boot grows only while its VM is off', async () => {
  using host = new VolumeHost();
  const machine = await Machine.make(host, 'qcow2');
  await machine.start(false);
  const { datapath, uri } = machine.datapathOf(await machine.running());
  const request = { sr: host.uuid, key: machine.key, new_size: 2n << 20n };
  await datapath.call('Datapath.activate', { uri, domain: '1' });
  try {
    await expect(host.call('Volume.resize', request)).rejects.toThrow('on-boot=reset');
  } finally {
    await datapath.call('Datapath.deactivate', { uri, domain: '1' });
  }
  await host.call('Volume.resize', request);
  await machine.start(false);
  expect((await machine.running()).virtual_size).toBe(request.new_size);
});
