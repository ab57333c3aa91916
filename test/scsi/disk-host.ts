/**
 * A host with SCSI disks, as Fibre Channel brings them: the disks are real loop devices, and what loop devices lack is fake (/sys,
 * sg3_utils, and the program that sends SCSI commands).
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, realpathSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { ProbeResult } from '../../src/smapi/interface.ts';
import { type FakeDisk, FakeSys } from '../iscsi/fake-sys.ts';
import { attachLoop } from '../support/loop-devices.ts';
import { VolumeHost } from '../support/volume-host.ts';
import type { CallFailed } from '../support/xapi.ts';

/** Of the installation, and of the sources. */
const programs = ['fault-points', 'Release'].map((folder) =>
  realpathSync(join(import.meta.dirname, `../../build/${folder}/scsi-command`)),
);

/** A LUN of the host. */
export interface DiskLun {
  /** The file with its content. */
  readonly file: string;
  readonly scsiId: string;
  /** Its disks, such as `loop3`: one for each path. */
  readonly disks: readonly string[];
}

interface LunOptions extends Pick<FakeDisk, 'size' | 'bus' | 'driver' | 'vendor'> {
  readonly paths?: number;
  /** The number of the adapter with the first path. */
  readonly adapter?: number;
}

export class DiskHost {
  readonly sys = new FakeSys([]);
  readonly #host = new VolumeHost();
  /** Where this host looks for xapi. */
  readonly xapiSocket = join(this.#host.folder, 'xapi');
  readonly #loops: string[] = [];
  readonly #fakes = join(this.#host.folder, 'fakes');
  #count = 0;

  constructor() {
    mkdirSync(this.#fakes);
    const inquiry = `#!/bin/sh
for word; do device=\${word##*/}; done
case "$*" in
*page=0x83*) exec cat "${this.sys.folder}/block/$device/device/fake-pg83" ;;
*page=*) exit 5 ;;
*) printf '\\000\\000\\006\\002\\037\\000\\000\\002ACME    Array           0001' ;;
esac
`;
    const command = `#!/bin/sh\nexec python3 "${join(import.meta.dirname, 'fake-scsi-command.py')}" "${this.sys.folder}" "$@"\n`;
    writeFileSync(join(this.#fakes, 'sg_inq'), inquiry, { mode: 0o755 });
    const capacity = `#!/bin/sh\nfor word; do :; done\nprintf '0x%x 0x200' "$(blockdev --getsz "$word")"\n`;
    writeFileSync(join(this.#fakes, 'sg_readcap'), capacity, { mode: 0o755 });
    // The plugin writes to /sys by tee. The kernel reads the size again, unless the disk has the file fake-stuck.
    const rescan = `#!/bin/sh\ndisk=\${1%/device/rescan}\n[ -e "$disk/fake-stuck" ] || blockdev --getsz "/dev/\${disk##*/}" > "$disk/size"\n`;
    writeFileSync(join(this.#fakes, 'tee'), rescan, { mode: 0o755 });
    writeFileSync(join(this.#fakes, 'scsi-command'), command, { mode: 0o755 });
  }

  /** Adds a blank LUN. */
  addLun({ size = 640 * 2 ** 20, paths = 1, adapter = 1, ...more }: LunOptions = {}): DiskLun {
    this.#count += 1;
    const naa = `600a098038303053453f4630457273${String(this.#count).padStart(2, '0')}`;
    const file = join(this.#host.folder, `lun-${this.#count}`);
    writeFileSync(file, '');
    truncateSync(file, size);
    const devices = Array.from({ length: paths }, () => attachLoop(file));
    this.#loops.push(...devices);
    // Other tests free loop devices, so a later one can have a lower number.
    const disks = devices.map((device) => basename(device)).toSorted((a, b) => numberOf(a) - numberOf(b));
    for (const [path, name] of disks.entries()) {
      this.sys.addDisk(`${path + adapter}:0:0:${this.#count}`, {
        ...more,
        ...{ name, naa, size, serial: `SN-${this.#count}` },
        number: readFileSync(`/sys/block/${name}/dev`, 'utf8').trim(),
      });
    }
    return { file, scsiId: `3${naa}`, disks };
  }

  /** Runs a program of a test on this host; answers what it prints, as JSON. */
  run(file: string, ...args: readonly string[]): unknown {
    const [command = '', ...words] = [...this.#wrapper, process.execPath, join(import.meta.dirname, file)];
    const env = { ...process.env, ...this.#host.environment };
    return JSON.parse(execFileSync(command, [...words, ...args], { encoding: 'utf8', env }));
  }

  /** Has a command of the plugin see these disks, in a mount namespace of its own. */
  get #wrapper(): readonly string[] {
    const script = 'mount --bind "$1" "$2" && mount --bind "$1" "$3" && shift 3 && exec "$@"';
    return [
      ...['unshare', '--mount', 'env', `GFS2_SR_SYS_DIR=${this.sys.folder}`],
      `GFS2_SR_XAPI_SOCKET=${this.xapiSocket}`,
      `GFS2_SR_SM_REFERENCES_DIR=${join(this.#host.folder, 'sr-ref')}`,
      ...[`PATH=${this.#fakes}:${process.env.PATH}`, 'sh', '-c', script, 'sh'],
      ...[join(this.#fakes, 'scsi-command'), ...programs],
    ];
  }

  /** Probes, and holds the answer against what xapi-storage-script demands of every row. */
  async probe(configuration: Readonly<Record<string, string>> = {}): Promise<readonly ProbeResult[]> {
    const given = { configuration: { provider: 'hba', ...configuration } };
    const idOf = ({ configuration: { ScsiId = '', SCSIid = ScsiId } }: ProbeResult): string => SCSIid;
    const found = await this.#host.call('SR.probe', given, this.#wrapper);
    // In the order in which the LUNs were added.
    const rows = found.toSorted((a, b) => idOf(a).localeCompare(idOf(b)));
    for (const row of rows) {
      if (!row.complete && 'sr_uuid' in row.configuration) throw new Error('incomplete, but has sr_uuid');
      if (row.sr !== undefined && !row.configuration.sr_uuid) throw new Error('an SR without sr_uuid');
    }
    return rows;
  }

  /** Probes where that must fail. */
  async failedProbe(configuration: Readonly<Record<string, string>>): Promise<CallFailed> {
    return await this.#host.failure(
      'SR.probe',
      { configuration: { provider: 'hba', ...configuration } },
      this.#wrapper,
    );
  }

  /** Creates an SR where that must fail. */
  async failedCreate(uuid: string, configuration: Readonly<Record<string, string>>): Promise<CallFailed> {
    const given = {
      uuid,
      name: 'new',
      description: '',
      configuration: { provider: 'hba', ...configuration },
    };
    return await this.#host.failure('SR.create', given, this.#wrapper);
  }

  [Symbol.dispose](): void {
    for (const loop of this.#loops) execFileSync('losetup', ['--detach', loop]);
    this.sys[Symbol.dispose]();
    this.#host[Symbol.dispose]();
    rmSync(this.#fakes, { recursive: true, force: true });
  }
}

function numberOf(loop: string): number {
  return Number(loop.replace('loop', ''));
}
