/** Starts monitored-host.ts on the hosts of a corosync network, and sends requests to it. */
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Request } from '../../cluster/guard/requests.ts';
import { type CorosyncNetwork, type HostProcess, storageAddress } from './corosync-network.ts';

const program = (name: string): string => join(import.meta.dirname, name);

/** Starts a target with two LUNs, and answers its port. */
export async function startArray(network: CorosyncNetwork): Promise<string> {
  const array = network.spawn(0, process.execPath, [program('array.ts'), storageAddress]);
  const { value = '' } = await createInterface({ input: array.stdout })[Symbol.asyncIterator]().next();
  return value;
}

/** What a host answers to a request. */
interface Answer {
  readonly line: string;
  readonly value?: unknown;
  readonly name?: string;
  readonly message?: string;
}

/** A host that shares the LUNs of an array with others. */
export class MonitorProcess {
  readonly #process: HostProcess;
  readonly #answers: AsyncIterator<string>;
  #reset: Answer = { line: '', name: 'Reset' };
  readonly end: Promise<number | null>;

  /** @param uuid of a host with high availability. */
  constructor(network: CorosyncNetwork, number: number, port: string, count: number, uuid = '') {
    const args = [program('monitored-host.ts'), storageAddress, port, `${count}`, `${network.token}`, uuid];
    this.#process = network.spawn(number, 'env', [
      'GFS2_SR_RUN_DIR=/run/gfs2-iscsi-sr',
      process.execPath,
      ...args,
    ]);
    this.#answers = createInterface({ input: this.#process.stdout })[Symbol.asyncIterator]();
    // Of a host that was reset.
    this.#process.stdin.on('error', () => {});
    this.end = new Promise((resolve) => this.#process.once('exit', resolve));
  }

  async ask(request: Request | string): Promise<Answer> {
    this.#process.stdin.write(`${typeof request === 'string' ? request : JSON.stringify(request)}\n`);
    const { value, done } = await this.#answers.next();
    const answer = done === true ? this.#reset : (JSON.parse(value) as Answer);
    if (answer.name === 'Reset') this.#reset = answer;
    return answer;
  }

  /** Guards both LUNs, as soon as the host is in touch with the cluster. */
  async guard(): Promise<void> {
    for (const scsiId of ['lun1', 'lun2']) {
      for (;;) {
        const { name, message } = await this.ask({ call: 'guard', scsiId });
        if (name === undefined) break;
        if (name !== 'ClusterNotRunning' && name !== 'ClusterNotQuorate')
          throw new Error(`${name}: ${message}`);
        await sleep(50);
      }
    }
  }

  /** 9 after a reset, and null while it runs. */
  get exitCode(): number | null {
    return this.#process.exitCode;
  }

  async kill(): Promise<void> {
    this.#process.kill('SIGKILL');
    await this.end;
  }

  freeze(): void {
    this.#process.kill('SIGSTOP');
  }

  thaw(): void {
    this.#process.kill('SIGCONT');
  }
}
