/** A folder that looks like /sys of a host with SCSI disks and iSCSI sessions: there are none where tests run. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** A disk of a session. */
export interface FakeDisk {
  readonly name: string;
  readonly lun: number;
  /** NAA 6 identifier, 32 hexadecimal digits; its SCSI id has a 3 before it. */
  readonly naa: string;
  readonly state?: string;
  readonly serial?: string;
  /** Bytes; of 512 each block. */
  readonly size?: number;
  /** Of the device, such as `8:16`. */
  readonly number?: string;
  /** The bus between PCI and the disk's adapter, such as `usb1/1-2`. */
  readonly bus?: string;
  /** The driver of its adapter. */
  readonly driver?: string;
  readonly vendor?: string;
}

/** A session with one target over one portal. */
export interface FakeSession {
  readonly id: number;
  readonly iqn: string;
  readonly address: string;
  readonly port?: number;
  readonly state?: string;
  readonly recoveryTimeout?: string;
  readonly disks?: readonly FakeDisk[];
}

/** The kernel's view of some sessions; dispose of it to remove it. */
export class FakeSys {
  readonly folder = mkdtempSync(join(tmpdir(), 'sys-'));

  constructor(sessions: readonly FakeSession[]) {
    for (const session of sessions) this.#add(session);
  }

  /** Adds a disk that no iSCSI session brings, at an address such as `3:0:0:1`; or another one in its place. */
  addDisk(scsiAddress: string, disk: Omit<FakeDisk, 'lun'>): void {
    const place = join(this.folder, 'block', disk.name);
    // It stays elsewhere, so that the next one gets another inode, as in the kernel.
    if (existsSync(place)) renameSync(place, mkdtempSync(join(this.folder, 'gone-')));
    const host = `host${scsiAddress.split(':', 1)[0]}`;
    this.#addUnit(join('devices/pci', disk.bus ?? '', host, scsiAddress), disk);
    this.#write(`class/scsi_host/${host}/proc_name`, disk.driver ?? 'qla2xxx');
  }

  /** Adds a device of the device mapper on top of others. */
  addMap(device: string, name: string, uuid: string, below: readonly string[]): void {
    this.#write(`block/${device}/dm/name`, name);
    this.#write(`block/${device}/dm/uuid`, uuid);
    for (const each of below)
      mkdirSync(join(this.folder, 'block', each, 'holders', device), { recursive: true });
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true });
  }

  #add({
    id,
    iqn,
    address,
    port = 3260,
    state = 'LOGGED_IN',
    recoveryTimeout = 'off',
    disks = [],
  }: FakeSession): void {
    const device = `devices/platform/host${id}/session${id}`;
    const session = `${device}/iscsi_session/session${id}`;
    this.#write(`${session}/targetname`, iqn);
    this.#write(`${session}/tpgt`, '1');
    this.#write(`${session}/state`, state);
    this.#write(`${session}/recovery_tmo`, recoveryTimeout);
    this.#link(`${session}/device`, device);
    this.#link(`class/iscsi_session/session${id}`, session);
    this.#write(`class/iscsi_connection/connection${id}:0/persistent_address`, address);
    this.#write(`class/iscsi_connection/connection${id}:0/persistent_port`, String(port));
    for (const disk of disks) this.#addUnit(`${device}/target${id}:0:0/${id}:0:0:${disk.lun}`, disk);
  }

  #addUnit(unit: string, disk: Omit<FakeDisk, 'lun'>): void {
    this.#write(`${unit}/state`, disk.state ?? 'running');
    this.#write(`${unit}/vendor`, disk.vendor ?? 'LIO-ORG ');
    this.#write(`${unit}/model`, 'IBLOCK          ');
    this.#write(`${unit}/type`, '0');
    const designator = Buffer.from(`01030010${disk.naa}`, 'hex');
    const page = Buffer.concat([Buffer.from([0, 0x83, 0, designator.length]), designator]);
    writeFileSync(join(this.folder, unit, 'vpd_pg83'), page);
    mkdirSync(join(this.folder, unit, 'block', disk.name), { recursive: true });
    this.#link(`block/${disk.name}/device`, unit);
    writeFileSync(join(this.folder, unit, 'fake-pg83'), page);
    const serial = Buffer.from(disk.serial ?? '');
    if (serial.length > 0) {
      writeFileSync(
        join(this.folder, unit, 'vpd_pg80'),
        Buffer.concat([Buffer.from([0, 0x80, 0, serial.length]), serial]),
      );
    }
    this.#write(`block/${disk.name}/size`, String((disk.size ?? 0) / 512));
    this.#write(`block/${disk.name}/dev`, disk.number ?? '');
    this.#write(`block/${disk.name}/queue/logical_block_size`, '512');
  }

  #write(file: string, text: string): void {
    const path = join(this.folder, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${text}\n`);
  }

  #link(link: string, to: string): void {
    const path = join(this.folder, link);
    mkdirSync(dirname(path), { recursive: true });
    symlinkSync(join(this.folder, to), path);
  }
}
