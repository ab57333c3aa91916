/**
 * Simulates the standby controller of an array. A host of the lab takes over the disk and the addresses of the target, and so the same LUNs.
 * It does not take over sessions and reservations, because many real arrays do not either.
 */
import type { Machine } from '../lib/index.ts';
import { attachNewDisk } from './new-disk.ts';
import { lunsDisk } from './target.ts';
import { addressOf } from './topology.ts';

const files = ['/etc/lab-target', '/usr/local/sbin/lab-target'];

export class StandbyTarget {
  readonly #target: Machine;
  readonly #standby: Machine;

  /** @param standby a host without attached SRs. */
  constructor(target: Machine, standby: Machine) {
    this.#target = target;
    this.#standby = standby;
  }

  /** Copies the configuration of the target to the standby host. Repeat this after each change of the target. */
  async prepare(): Promise<void> {
    const { stdout } = await this.#target.exec(['sh', '-c', 'tar -c "$@" | base64', 'sh', ...files]);
    // Pass the files by standard input, because they have secrets.
    await this.#standby.exec(['sh', '-c', 'base64 -d | tar -x -C /'], { input: stdout });
    const address = `${addressOf(this.#target.name, 'lab-storage')}/24`;
    await this.#standby.exec(['sh', '-c', 'echo "address $1" >>/etc/lab-target/fixed', 'sh', address]);
  }

  /** Cuts the power of the target, and starts its LUNs on the standby host. */
  async failOver(): Promise<void> {
    await this.#target.powerCut();
    await attachNewDisk(this.#standby, lunsDisk);
    const script = [
      'set -e',
      // The rule lasts until the next boot, when the standby is a normal host again.
      'iptables --wait --insert INPUT --protocol tcp --dport 3260 --jump ACCEPT',
      '/usr/local/sbin/lab-target',
      // With arp_notify, a card announces its new addresses to other machines when its link comes up.
      'read -r _ card _ < <(ip -o -4 address show to "$1")',
      'echo 1 >"/proc/sys/net/ipv4/conf/$card/arp_notify"',
      'ip link set "$card" down; ip link set "$card" up',
    ].join('\n');
    const address = addressOf(this.#target.name, 'lab-storage');
    await this.#standby.exec(['bash', '-c', script, 'bash', address], { timeout: 120_000 });
  }

  /** Cuts the power of the standby host, starts the target again, and makes the standby a normal host. Does nothing if the target is on. */
  async failBack(): Promise<void> {
    if (await this.#target.hasPower()) return;
    await this.#standby.powerCut();
    await this.#standby.detachDisk(lunsDisk);
    await this.#target.start();
    await this.#standby.start();
    await this.#standby.exec(['rm', '-r', ...files]);
  }
}
