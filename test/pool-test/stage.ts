/** The SR and the guests that steps share. Each is made when a step first needs it, or taken over from a run with KEEP. */
import assert from 'node:assert/strict';
import { eventually } from '../../vagrant/scenarios/support/eventually.ts';
import { Guest } from './guest.ts';
import { prefix } from './names.ts';
import type { Options } from './options.ts';
import { type Fields, type Host, type Pool, within } from './pool.ts';

const disksOfGuest = 10;

export class Stage {
  readonly pool: Pool;
  readonly options: Options;
  readonly #guests = new Map<string, Guest>();

  constructor(pool: Pool, options: Options) {
    this.pool = pool;
    this.options = options;
  }

  /** The SR on the LUN. An SR in another format is destroyed first, with its guests. */
  async sr(format = 'qcow2'): Promise<string> {
    const name = `${prefix} ${format}`;
    const [known] = await this.pool.uuids('sr', { 'name-label': name });
    if (known !== undefined) return known;
    await this.removeGuests();
    await this.removeSrs();
    const more = format === 'qcow2' ? {} : { 'device-config:image-format': format };
    const sr = await this.#createSr(name, this.options.lun, more);
    assert.deepEqual(await this.unplugged(sr), [], 'The SR is not plugged on all hosts.');
    return sr;
  }

  /** A running guest with one disk on the SR. */
  async guest(format = 'qcow2'): Promise<Guest> {
    return await this.guestOn(await this.sr(format), format);
  }

  /** A running guest with one disk on any SR. */
  guestOn(sr: string, name: string): Promise<Guest> {
    return this.#start(name, 250, undefined, (guest) => guest.addDisk(sr, 0));
  }

  /** Guests with DISKS running disks, all on one host. */
  async crowd(host: Host): Promise<readonly Guest[]> {
    const sr = await this.sr();
    const guests: Guest[] = [];
    for (let left = this.options.disks; left > 0; left -= disksOfGuest) {
      const guest = await this.#start(`crowd ${guests.length + 1}`, 2000, host, async (made) => {
        for (let device = 0; device < Math.min(left, disksOfGuest); device++)
          await made.addDisk(sr, device, '2MiB');
      });
      await guest.moveTo(host);
      guests.push(guest);
    }
    return guests;
  }

  /** Removes the test's VMs whose names begin with a word, or all of them. */
  async removeGuests(word = ''): Promise<void> {
    for (const { uuid = '', 'name-label': name = '' } of await this.pool.list('vm', 'uuid,name-label')) {
      if (!name.startsWith(`${prefix} ${word}`)) continue;
      this.#guests.delete(name.slice(prefix.length + 1));
      await new Guest(this.pool, uuid).remove();
    }
  }

  /** Destroys the test's SRs, and empties their LUNs. With a word, takes only SRs whose names begin with it. */
  async removeSrs(word = ''): Promise<void> {
    const srs = await this.pool.list('sr', 'uuid,name-label,type');
    for (const { uuid = '', 'name-label': name = '', type } of srs) {
      if (!name.startsWith(`${prefix} ${word}`)) continue;
      await this.plug(uuid);
      for (const vdi of await this.pool.uuids('vdi', { 'sr-uuid': uuid, managed: 'true' }))
        await this.pool.xe('vdi-destroy', { uuid: vdi });
      const [pbd] = await this.pool.list('pbd', 'device-config', { 'sr-uuid': uuid });
      await this.#destroySr(uuid);
      if (type !== 'lvmoiscsi') continue;
      // sm leaves the metadata of LVM on its LUN. An SR of ours replaces that, and leaves nothing.
      const [, lun] = /\bSCSIid: ([^;\s]+)/.exec(pbd?.['device-config'] ?? '') ?? [];
      assert.ok(lun !== undefined, `The SR "${name}" named no LUN, so its metadata stays.`);
      await this.#destroySr(await this.#createSr(`${name} end`, lun, { 'device-config:force': 'true' }));
    }
  }

  unplugged(sr: string): Promise<readonly string[]> {
    return this.pool.uuids('pbd', { 'sr-uuid': sr, 'currently-attached': 'false' });
  }

  async plug(sr: string): Promise<void> {
    for (const uuid of await this.unplugged(sr)) await this.pool.xe('pbd-plug', { uuid });
  }

  async unplug(sr: string): Promise<void> {
    for (const uuid of await this.pool.uuids('pbd', { 'sr-uuid': sr, 'currently-attached': 'true' }))
      await this.pool.xe('pbd-unplug', { uuid });
  }

  /** Waits until all hosts are back, and have attached the SR by themselves. */
  async recovered(): Promise<void> {
    await this.pool.whole();
    const sr = await this.sr();
    await eventually('the SR is plugged on all hosts', { within: within / 2, every: 10 }, async () =>
      assert.deepEqual(await this.unplugged(sr), []),
    );
  }

  #createSr(name: string, lun: string, more: Fields): Promise<string> {
    return this.pool.xe('sr-create', {
      type: 'gfs2',
      shared: 'true',
      'name-label': name,
      'device-config:ips': this.options.portals,
      'device-config:iqns': this.options.target,
      'device-config:ScsiId': lun,
      ...more,
    });
  }

  async #destroySr(uuid: string): Promise<void> {
    await this.unplug(uuid);
    await this.pool.xe('sr-destroy', { uuid });
  }

  async #start(
    name: string,
    pause: number,
    host: Host | undefined,
    equip: (guest: Guest) => Promise<void>,
  ): Promise<Guest> {
    let guest = this.#guests.get(name);
    if (guest === undefined) {
      const [uuid] = await this.pool.uuids('vm', { 'name-label': `${prefix} ${name}` });
      if (uuid !== undefined) guest = new Guest(this.pool, uuid);
      else {
        guest = await Guest.create(this.pool, { name, pause, type: this.options.guestType });
        await equip(guest);
      }
      this.#guests.set(name, guest);
    }
    const state = await guest.xe('vm-param-get', { 'param-name': 'power-state' });
    // A failed step may have left the guest suspended or paused.
    if (state !== 'running' && state !== 'halted') await guest.xe('vm-shutdown', {}, '--force');
    await (state === 'running' ? guest.check() : guest.start(host));
    return guest;
  }
}
