/** A VM that counts on its disks. */
import { randomUUID } from 'node:crypto';
import { eventually } from '../../vagrant/scenarios/support/eventually.ts';
import { type Count, type Counts, judgeAnswer } from './counts.ts';
import { guestFolder, prefix } from './names.ts';
import { type Host, type Pool, within } from './pool.ts';

export interface GuestPlan {
  readonly name: string;
  readonly type: string;
  /** Milliseconds between two writes to a disk. */
  readonly pause: number;
}

/** Stops as soon as the domain is gone, because the guest may then run elsewhere. */
const ask = `# The guest does not answer
domain=/local/domain/$1
xenstore-read $domain/name > /dev/null
xenstore-write $domain/data/question "$2"
for try in $(seq 120); do
  sleep 1
  answer=$(xenstore-read $domain/data/answer 2> /dev/null) || xenstore-read $domain/name > /dev/null
  case $answer in "$2"*) echo "$answer"; exit ;; esac
done
exit 1`;

const deviceName = (device: string): string => `xvd${String.fromCharCode(97 + Number(device))}`;

export class Guest {
  readonly uuid: string;
  readonly #pool: Pool;
  /** The last answer for each disk. No later one may fall behind it. */
  counts: Counts = new Map();

  constructor(pool: Pool, uuid: string) {
    this.#pool = pool;
    this.uuid = uuid;
  }

  /** Makes a VM without disks. */
  static async create(pool: Pool, { name, type, pause }: GuestPlan): Promise<Guest> {
    const uuid = await pool.xe('vm-create', { 'name-label': `${prefix} ${name}` });
    const memory = '256MiB';
    await pool.xe('vm-memory-limits-set', {
      uuid,
      'static-min': memory,
      'static-max': memory,
      'dynamic-min': memory,
      'dynamic-max': memory,
    });
    await pool.xe('vm-param-set', {
      uuid,
      'domain-type': type,
      // Without these, Xen hides long mode from the guest.
      'platform:pae': 'true',
      'platform:nx': 'true',
      'PV-kernel': `${guestFolder}/kernel`,
      'PV-ramdisk': `${guestFolder}/ramdisk`,
      'PV-args': `console=hvc0 quiet mitigations=off cryptomgr.notests xen_legacy_crash sysrq_always_enabled pause=${pause}`,
      'actions-after-crash': 'destroy',
    });
    return new Guest(pool, uuid);
  }

  xe(
    command: string,
    fields: Readonly<Record<string, string | number>> = {},
    ...flags: string[]
  ): Promise<string> {
    return this.#pool.xe(command, { uuid: this.uuid, ...fields }, ...flags);
  }

  /** Adds a disk as the README does. A running VM gets it at once. */
  async addDisk(sr: string, device: number, size = '16MiB'): Promise<void> {
    await this.xe('vm-disk-add', { device, 'disk-size': size, 'sr-uuid': sr });
  }

  /** The uuids of a disk and of its VBD. */
  async disk(device = 0): Promise<{ readonly vdi: string; readonly vbd: string }> {
    const [row] = await this.#pool.list('vbd', 'uuid,vdi-uuid', { 'vm-uuid': this.uuid, userdevice: device });
    if (row === undefined) throw new Error(`The guest has no disk ${device}.`);
    return { vdi: row['vdi-uuid'] ?? '', vbd: row.uuid ?? '' };
  }

  /** Undefined if the VM does not run. */
  async place(): Promise<{ readonly host: Host; readonly domain: string } | undefined> {
    const [row] = await this.#pool.list('vm', 'power-state,resident-on,dom-id', { uuid: this.uuid });
    if (row?.['power-state'] !== 'running') return undefined;
    return { host: this.#pool.host(row['resident-on']), domain: row['dom-id'] ?? '' };
  }

  async running(): Promise<{ readonly host: Host; readonly domain: string }> {
    const place = await this.place();
    if (place === undefined) throw new Error('The guest does not run.');
    return place;
  }

  async start(host?: Host): Promise<Count> {
    await this.xe('vm-start', host === undefined ? {} : { on: host.uuid });
    return await this.check();
  }

  async shutDown(): Promise<void> {
    await this.check();
    await this.xe('vm-shutdown');
  }

  /** Migrates the guest, unless it is there. */
  async moveTo(host: Host): Promise<void> {
    if ((await this.running()).host === host) return;
    await this.undisturbed(() => this.xe('vm-migrate', { 'host-uuid': host.uuid, live: 'true' }));
    if ((await this.running()).host !== host) throw new Error(`The guest has not moved to ${host.name}.`);
  }

  /** Fails if the guest restarts during some work, or loses a write. */
  async undisturbed<T>(work: () => Promise<T>): Promise<T> {
    const before = this.counts.get('xvda') ?? (await this.check());
    const result = await work();
    if ((await this.check()).writer !== before.writer) throw new Error('The guest has restarted.');
    return result;
  }

  /**
   * Has the guest write to all its plugged disks, and read them whole. Returns the count of its first disk.
   *
   * @param seconds how long to ask again.
   * @throws LostData
   */
  async check(seconds = within / 4): Promise<Count> {
    const plugged = await this.#pool.list('vbd', 'userdevice', {
      'vm-uuid': this.uuid,
      'currently-attached': 'true',
    });
    const names = plugged.map(({ userdevice = '' }) => deviceName(userdevice));
    const answer = await eventually('the guest answers', { within: seconds }, async () => {
      const { host, domain } = await this.running();
      const text = await host.sh(ask, domain, randomUUID());
      const missing = names.find((name) => !text.includes(`;${name} `));
      if (missing !== undefined) throw new Error(`it has no disk ${missing}`);
      return text;
    });
    const counts = judgeAnswer(answer, this.counts);
    this.counts = new Map([...this.counts, ...counts]);
    const first = counts.get('xvda');
    if (first === undefined) throw new Error('The guest has no disk xvda.');
    return first;
  }

  /** Removes the VM with its disks and snapshots. */
  async remove(): Promise<void> {
    if ((await this.xe('vm-param-get', { 'param-name': 'power-state' })) !== 'halted')
      await this.xe('vm-shutdown', {}, '--force');
    for (const uuid of await this.#pool.uuids('snapshot', { 'snapshot-of': this.uuid }))
      await this.#pool.xe('snapshot-uninstall', { uuid }, '--force');
    await this.xe('vm-uninstall', {}, '--force');
  }
}
