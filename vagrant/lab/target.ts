/**
 * Controls the lab's iSCSI target, which is LIO in the machine `target`. Its block backstores can grow. All LUNs are parts of one
 * sparse disk. So there is no filesystem below them that a power cut of the target could damage.
 */
import { createHash, randomBytes } from 'node:crypto';
import { closeSync, existsSync, ftruncateSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine } from '../lib/index.ts';
import { place } from './place.ts';
import { addressOf } from './topology.ts';

/** The prefix of all iSCSI names in the lab. */
const naming = 'iqn.2026-11.lab.gfs2-iscsi-sr';

/** The names of the two targets: one without authentication, and one with mutual CHAP. */
export const targets = { pool: `${naming}:pool`, chap: `${naming}:chap` } as const;

export type TargetName = keyof typeof targets;

/** The portals of the targets. `pool` has two portals in one group, and a third one in another group. */
export const portals = {
  pool: [
    { address: '10.90.2.10', port: 3260, group: 1 },
    { address: '10.90.2.110', port: 3260, group: 1 },
    { address: '10.90.2.210', port: 3260, group: 2 },
  ],
  chap: [{ address: '10.90.2.10', port: 3260, group: 1 }],
} as const;

/** Returns the initiator name of a host. */
export function initiatorName(host: string): string {
  return `${naming}:${host}`;
}

/** The desired state of a LUN. */
export interface Lun {
  readonly target: TargetName;
  readonly number: number;
  readonly mebibytes: number;
  /** 32 hexadecimal digits. The SCSI id depends on them; see {@link scsiId}. */
  readonly serial: string;
  /** `cached` is writable, with a write cache that a power cut of the target empties. */
  readonly access: 'rw' | 'ro' | 'cached';
  /** Whether initiators see the LUN. An unmapped LUN keeps its data. */
  readonly mapped: boolean;
  /** The number of its part of the disk. */
  readonly slot: number;
}

/** Identifies a LUN. */
export type LunName = Pick<Lun, 'target' | 'number'>;

/** The secrets of the target with CHAP. */
export interface ChapSecrets {
  readonly user: string;
  readonly password: string;
  readonly mutualUser: string;
  readonly mutualPassword: string;
}

/** The LUNs of a new lab. Only `chap` has a LUN 0, because some tools look only at that one. */
const firstLuns: readonly LunName[] = [
  ...[1, 2, 20, 300].map((number) => ({ target: 'pool', number }) as const),
  ...[0, 1].map((number) => ({ target: 'chap', number }) as const),
];

const firstMebibytes = 4096;
const diskBytes = 2 ** 40;

/** The disk with all LUNs. Writeback is safe, because a power cut of the target kills only QEMU, and this host keeps the written data. */
export const lunsDisk = { path: place.luns, target: 'vdb', serial: 'lab-luns', cache: 'writeback' } as const;

const folder = '/etc/lab-target';
const program = '/usr/local/sbin/lab-target';

/** Forms the SCSI id as udev's scsi_id does. LIO sends NAA 6, its company id, and the first digits of the serial in VPD page 83. */
export function scsiId(lun: Pick<Lun, 'serial'>): string {
  return `36001405${lun.serial.slice(0, 25)}`;
}

/** The target of a running lab. */
export class IscsiTarget {
  readonly #machine: Machine;
  #lastChange: Promise<void> = Promise.resolve();

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Sets up the target. Can be repeated, because LUNs keep their data and their changes. */
  async setUp(hosts: readonly string[]): Promise<void> {
    if (!existsSync(place.luns)) {
      const file = openSync(place.luns, 'wx', 0o600);
      ftruncateSync(file, diskBytes);
      closeSync(file);
      await this.#machine.attachDisk(lunsDisk);
    }
    const sources = join(import.meta.dirname, 'target');
    const secrets = chapSecrets();
    const known = await this.luns();
    // Do all in one command, because each command takes a second on a machine that is still starting.
    await this.#apply(
      [
        { path: program, mode: '0755', content: readFileSync(join(sources, 'lab-target'), 'utf8') },
        {
          path: '/etc/systemd/system/lab-target.service',
          content: readFileSync(join(sources, 'lab-target.service'), 'utf8'),
        },
        {
          path: `${folder}/chap-chap`,
          content: [
            `userid=${secrets.user}`,
            `password=${secrets.password}`,
            `userid_mutual=${secrets.mutualUser}`,
            `password_mutual=${secrets.mutualPassword}`,
            '',
          ].join('\n'),
        },
        {
          path: `${folder}/fixed`,
          content: [
            ...portals.pool.slice(1).map(({ address }) => `address ${address}/24`),
            ...Object.entries(targets).map(([name, iqn]) => `target ${name} ${iqn}`),
            ...Object.entries(portals).flatMap(([name, list]) =>
              list.map(({ address, port, group }) => `portal ${name} ${group} ${address}:${port}`),
            ),
            ...hosts.map((host) => `initiator ${initiatorName(host)}`),
            '',
          ].join('\n'),
        },
        // An array does not activate the volume groups and RAID members on its LUNs. These files replace udev's rules for that.
        ...['64-md-raid-assembly', '69-lvm'].map((name) => ({
          path: `/etc/udev/rules.d/${name}.rules`,
          content: '',
        })),
        lunsFile(known.length > 0 ? known : newLuns()),
      ],
      'systemctl enable --quiet lab-target.service',
    );
  }

  /** Lists all LUNs. */
  async luns(): Promise<readonly Lun[]> {
    const { stdout } = await this.#machine.exec(['cat', `${folder}/luns`], { expect: [0, 1] });
    return stdout.split('\n').flatMap(parseLun);
  }

  /** Finds a LUN. */
  async lun(name: LunName): Promise<Lun> {
    const found = (await this.luns()).find((lun) => isSame(lun, name));
    if (found === undefined) throw new Error(`The target ${name.target} has no LUN ${name.number}.`);
    return found;
  }

  /** Grows or shrinks a LUN while initiators use it. The target does not notify them, because many arrays do not either. */
  async resize(name: LunName, mebibytes: number): Promise<void> {
    await this.#change(name, { mebibytes });
  }

  /** Unmaps a LUN from all initiators. Their I/O then fails. */
  async unmap(name: LunName): Promise<void> {
    await this.#change(name, { mapped: false });
  }

  /** Maps a LUN to all initiators. Its number may have belonged to another LUN that is now unmapped. */
  async map(name: LunName): Promise<void> {
    await this.#change(name, { mapped: true });
  }

  /** Changes the access to a LUN. Use it only for unused LUNs, because sessions lose the LUN for a moment. */
  async setAccess(name: LunName, access: Lun['access']): Promise<void> {
    await this.#change(name, { access });
  }

  /** Changes the serial number of a LUN, and so its SCSI id. Sessions lose the LUN for a moment. */
  async setSerial(name: LunName, serial: string): Promise<void> {
    await this.#change(name, { serial });
  }

  /** Copies the data of a LUN to another one, as a clone of an array does. The SCSI ids stay the same. */
  async copy(from: LunName, to: LunName): Promise<void> {
    const { mebibytes } = await this.lun(from);
    await this.resize(to, mebibytes);
    await this.erase(to);
    await this.runOn(
      to,
      ['dd', `if=${device(from)}`, 'bs=4M', 'iflag=direct', 'conv=sparse,fsync', 'status=none'],
      'of=',
    );
  }

  /** Erases a LUN, so that it reads as zeros. */
  async erase(name: LunName): Promise<void> {
    await this.runOn(name, ['blkdiscard']);
  }

  /**
   * Runs a command on the target, such as mkfs, dd or blkid. The path of the LUN's block device, after `prefix`, is its last
   * argument. There is no protection for a LUN that initiators use.
   */
  async runOn(name: LunName, command: readonly string[], prefix = ''): Promise<string> {
    // Many tools open a device exclusively, but LIO has done that already. So make a second device for the same LUN.
    const script = [
      'set -eu; side=side-$$; dmsetup create "$side" --table "$(dmsetup table "$1")"',
      'trap \'udevadm settle; dmsetup remove --retry "$side"\' EXIT',
      'last=$2/dev/mapper/$side; shift 2; "$@" "$last"',
    ].join('\n');
    const words = ['sh', '-c', script, 'sh', `${name.target}-${name.number}`, prefix, ...command];
    return (await this.#machine.exec(words, { timeout: 300_000 })).stdout;
  }

  /** Counts the writes to LUNs since the target's start, in the order of `names`. */
  async changes(names: readonly LunName[]): Promise<readonly LunChanges[]> {
    const script = 'for device; do cat "/sys/block/$(basename "$(readlink -f "$device")")/stat"; done';
    const { stdout } = await this.#machine.exec(['sh', '-c', script, 'sh', ...names.map(device)]);
    return stdout
      .trim()
      .split('\n')
      .map((line) => {
        const fields = line.trim().split(/\s+/).map(Number);
        return { writes: fields[4] ?? 0, sectors: fields[6] ?? 0, discards: fields[11] ?? 0 };
      });
  }

  /**
   * Delays one host's writes that contain some bytes, by dropping their packets.
   *
   * @param hex the bytes.
   */
  async holdWrites(host: string, hex: string): Promise<HeldWrites> {
    const packets = `-s ${addressOf(host, 'lab-storage')} -p tcp --dport 3260`;
    const rule = `INPUT ${packets} -m string --algo kmp --hex-string |${hex}| -j DROP`.split(' ');
    await this.#machine.exec(['iptables', '--insert', ...rule]);
    const wait = 'until iptables --list INPUT 1 -nvx | grep -q "^ *[1-9]"; do sleep 0.1; done';
    return {
      untilFirst: async () => void (await this.#machine.exec(['sh', '-c', wait], { timeout: 60_000 })),
      [Symbol.asyncDispose]: async () => void (await this.#machine.exec(['iptables', '--delete', ...rule])),
    };
  }

  /** Returns the operation codes of the SCSI commands that one host sends during `work`. */
  async commandsOf(host: string, work: () => Promise<void>): Promise<readonly number[]> {
    const tracing = (script: string) =>
      this.#machine.exec([
        'sh',
        '-ec',
        `mountpoint -q "$1" || mount -t tracefs none "$1"; cd "$1"; event=events/target/target_sequencer_start; ${script}`,
        'sh',
        '/sys/kernel/tracing',
        `initiator == "${initiatorName(host)}"`,
      ]);
    await tracing('echo "$2" >$event/filter; echo >trace; echo 1 >$event/enable');
    await work().finally(() => tracing('echo 0 >$event/enable'));
    const { stdout } = await tracing('cat trace');
    return [...stdout.matchAll(/ CDB ([0-9a-f]{2}) /g)].map(([, code]) => Number(`0x${code}`));
  }

  /** Reads LIO's counters of sessions, logins and logouts. */
  async sessions(target: TargetName): Promise<SessionCounts> {
    const statistics = `/sys/kernel/config/target/iscsi/${targets[target]}/fabric_statistics`;
    const files = [
      'iscsi_instance/sessions',
      'iscsi_login_stats/accepts',
      'iscsi_login_stats/authenticate_fails',
      'iscsi_logout_stats/normal_logouts',
      'iscsi_logout_stats/abnormal_logouts',
    ].map((name) => `${statistics}/${name}`);
    const values = (await this.#machine.exec(['cat', ...files])).stdout.trim().split('\n').map(Number);
    const [open = 0, logins = 0, refused = 0, logouts = 0, lost = 0] = values;
    return { open, logins, refused, logouts, lost };
  }

  /** Whether a target has a session with a host. */
  async hasSessionWith(target: TargetName, host: string): Promise<boolean> {
    // LIO shows at most one session for each group.
    const groups = `/sys/kernel/config/target/iscsi/${targets[target]}/tpgt_*/acls/${initiatorName(host)}/info`;
    const { stdout } = await this.#machine.exec(['sh', '-c', `cat ${groups}`]);
    return stdout.split('\n').some((line) => line.startsWith('InitiatorName:'));
  }

  /** Changes a LUN. Changes run one after the other, because all LUNs are in one file. */
  #change(name: LunName, change: Partial<Lun>): Promise<void> {
    const changed = this.#lastChange.then(async () => {
      await this.lun(name);
      const luns = await this.luns();
      await this.#apply([lunsFile(luns.map((lun) => (isSame(lun, name) ? { ...lun, ...change } : lun)))]);
    });
    this.#lastChange = changed.catch(() => {});
    return changed;
  }

  /** Writes files, applies them to LIO, and runs another command. */
  async #apply(files: readonly TargetFile[], command = 'true'): Promise<void> {
    const script = [
      'set -e; umask 077',
      'put() { mkdir -p "$(dirname "$1")"; cat >"$1.new"; chmod "$2" "$1.new"; mv "$1.new" "$1"; }',
      ...files.map(
        ({ path, mode, content }) => `put ${path} ${mode ?? '0600'} <<'END OF FILE'\n${content}END OF FILE`,
      ),
      program,
      command,
      '',
    ].join('\n');
    // Pass the files by standard input, because they have secrets.
    await this.#machine.exec(['bash', '-s'], { input: script, timeout: 120_000 });
  }
}

/** A file for the target. Its content must end with a line break. */
interface TargetFile {
  readonly path: string;
  readonly mode?: string;
  readonly content: string;
}

/** Writes that cannot reach the target. Disposing of this lets them pass. */
export interface HeldWrites extends AsyncDisposable {
  /** Waits until a write is held. */
  untilFirst(): Promise<void>;
}

/** Counters of writes to a LUN. */
export interface LunChanges {
  readonly writes: number;
  /** Sectors of 512 bytes. */
  readonly sectors: number;
  readonly discards: number;
}

/** Counters of a target since its start. */
export interface SessionCounts {
  /** Present sessions. */
  readonly open: number;
  readonly logins: number;
  /** Logins that were refused because of a wrong CHAP answer. */
  readonly refused: number;
  readonly logouts: number;
  /** Sessions that ended without a logout. */
  readonly lost: number;
}

/** Returns the CHAP secrets of this lab. Makes them on first use. */
export function chapSecrets(): ChapSecrets {
  if (!existsSync(place.chap)) {
    const secret = (): string => randomBytes(8).toString('hex');
    const fresh: ChapSecrets = {
      user: 'lab-host',
      password: secret(),
      mutualUser: 'lab-target',
      mutualPassword: secret(),
    };
    writeFileSync(place.chap, JSON.stringify(fresh), { mode: 0o600 });
  }
  return JSON.parse(readFileSync(place.chap, 'utf8')) as ChapSecrets;
}

function device({ target, number }: LunName): string {
  return `/dev/mapper/${target}-${number}`;
}

function isSame(one: LunName, other: LunName): boolean {
  return one.target === other.target && one.number === other.number;
}

/** Serials are the same in each lab, so that testers recognise the ids in logs. */
function serialOf({ target, number }: LunName): string {
  return createHash('sha256').update(`${target}-${number}`).digest('hex').slice(0, 32);
}

function lunsFile(luns: readonly Lun[]): TargetFile {
  return { path: `${folder}/luns`, content: luns.map(formatLun).join('') };
}

function newLuns(): readonly Lun[] {
  return firstLuns.map((name, slot) => ({
    ...name,
    mebibytes: firstMebibytes,
    serial: serialOf(name),
    access: 'rw',
    mapped: true,
    slot,
  }));
}

function formatLun({ target, number, slot, mebibytes, serial, access, mapped }: Lun): string {
  return `lun ${target} ${number} ${slot} ${mebibytes} ${serial} ${access} ${mapped ? 'mapped' : 'unmapped'}\n`;
}

function parseLun(line: string): readonly Lun[] {
  const [word, target, number, slot, mebibytes, serial, access, mapped] = line.split(' ');
  if (word !== 'lun' || serial === undefined) return [];
  return [
    {
      target: target as TargetName,
      number: Number(number),
      slot: Number(slot),
      mebibytes: Number(mebibytes),
      serial,
      access: access as Lun['access'],
      mapped: mapped === 'mapped',
    },
  ];
}
