/** The ways from a guest to a LUN: a logical volume, tapdisk3 with a vhd on one, and the disks of our SRs. */
import type { Machine } from './machine.ts';

const MiB = 2 ** 20;

/** A disk that the guest has. */
export interface GuestDisk {
  /** Its path in the guest. */
  readonly device: string;
  /** Absent if the disk has no snapshots while it runs. */
  readonly snapshot?: () => Promise<void>;
  /** Runs `gfs2-sr volume limit` with some options. Absent if the disk has no limits. */
  readonly limit?: (options: string) => Promise<unknown>;
}

/** Makes an empty disk of some bytes, and plugs it into the guest. */
export type Way = (bytes: number) => Promise<GuestDisk>;

let names = 0;

export class Lun {
  readonly #machine: Machine;
  readonly #device: string;
  /** Sectors that volumes have taken. */
  #taken = 0;

  constructor(machine: Machine, device: string) {
    this.#machine = machine;
    this.#device = device;
  }

  /** Makes a linear map, as LVM does. */
  async #volume(bytes: number): Promise<string> {
    const [name, sectors] = [`volume${++names}`, bytes / 512];
    await this.#machine.run(
      `dmsetup create ${name} --table '0 ${sectors} linear ${this.#device} ${this.#taken}'`,
    );
    this.#taken += sectors;
    return `/dev/mapper/${name}`;
  }

  async #plug(type: string, key: string, value: string): Promise<string> {
    const name = `disk${++names}`;
    await this.#machine.run(`plug ${names} ${type} ${key} ${value} ${name}`);
    return `/dev/${name}`;
  }

  async #blkback(device: string): Promise<string> {
    return await this.#plug('vbd', 'physical-device', `$(stat -L -c %t:%T ${device})`);
  }

  readonly logicalVolume: Way = async (bytes) => ({ device: await this.#blkback(await this.#volume(bytes)) });

  /** @param layer the bytes that the guest writes between two snapshots. */
  tapdisk(layer: number): Way {
    return async (bytes) => {
      // Each block of 2 MiB has a bitmap.
      const space = (data: number): number => Math.ceil((data * 1.01) / MiB + 8) * MiB;
      let image = await this.#volume(space(bytes));
      await this.#machine.run(`vhd-util create -n ${image} -s ${bytes / MiB}`);
      const minor = /\d+$/.exec(await this.#machine.run('tap-ctl allocate'))?.[0];
      const pid = /\d+$/.exec(await this.#machine.run('tap-ctl spawn 2>/dev/null'))?.[0];
      const tapdisk = `-p ${pid} -m ${minor}`;
      await this.#machine.run(`tap-ctl attach ${tapdisk} && tap-ctl open ${tapdisk} -a vhd:${image}`);
      return {
        device: await this.#plug('vbd3', 'physical-device-path', `/run/blktap-control/nbd${pid}.${minor}`),
        snapshot: async () => {
          const child = await this.#volume(space(layer));
          await this.#machine.run(
            `tap-ctl pause ${tapdisk} && vhd-util snapshot -n ${child} -p ${image} && tap-ctl unpause ${tapdisk} -a vhd:${child}`,
          );
          image = child;
        },
      };
    };
  }

  /** Makes an SR in a folder, and mounts a gfs2 for its images. A shared SR would need a cluster. Its raw disks are fast ones. */
  async sr(size: number, format: 'qcow2' | 'raw'): Promise<Way> {
    const [volume, sr] = [await this.#volume(size), crypto.randomUUID()];
    const path = `/run/${sr}`;
    await this.#machine.run(`mkdir ${path}`);
    const plugin = 'volume/org.xen.xapi.storage.gfs2';
    const texts = { name: format, description: '' };
    const configuration = { provider: 'path', path, 'image-format': format };
    const created = await this.#call(`${plugin}/SR.create`, { uuid: sr, configuration, ...texts });
    await this.#machine.run(
      `mkfs.gfs2 -K -O -q -p lock_nolock -j 1 -J 16 ${volume} && mount -o noatime,nodiratime,lazytime ${volume} ${path}/images`,
    );
    await this.#call(`${plugin}/SR.attach`, { configuration: JSON.parse(created) });
    return async (bytes) => {
      const made = await this.#call(`${plugin}/Volume.create`, {
        sr,
        size: bytes,
        sharable: false,
        ...texts,
      });
      const { key, uri } = JSON.parse(made) as { key: string; uri: string[] };
      if (format === 'raw') await this.#machine.run(`gfs2-sr volume convert ${key} --to fast`);
      const disk = { uri: uri[0], domain: '1' };
      const attached = await this.#call(`datapath/${format}+file/Datapath.attach`, disk);
      await this.#call(`datapath/${format}+file/Datapath.activate`, disk);
      const device = await this.#blkback(/"params": ?"([^"]+)"/.exec(attached)?.[1] ?? '');
      const snapshot = async (): Promise<void> =>
        void (await this.#call(`${plugin}/Volume.snapshot`, { sr, key }));
      const limit = (options: string): Promise<string> =>
        this.#machine.run(`gfs2-sr volume limit ${key} ${options}`);
      return format === 'raw' ? { device } : { device, snapshot, limit };
    };
  }

  async #call(entry: string, request: object): Promise<string> {
    return await this.#machine.run(
      `echo '${JSON.stringify({ dbg: 'bench', ...request })}' | /usr/libexec/xapi-storage-script/${entry} --json`,
    );
  }
}
