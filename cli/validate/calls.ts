/** The calls of a validation to the workers on all hosts. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostsByAddress } from '../../cluster/corosync-conf.ts';
import { type Group, type GroupMember, joinGroup } from '../../cluster/group/index.ts';
import { askMonitor } from '../../cluster/guard/requests.ts';
import { hostFiles } from '../../cluster/host-files.ts';
import type { ClusterMember, ClusterStatus } from '../../cluster/index.ts';
import type { LunPath } from '../../cluster/reservations/index.ts';
import { keyOf } from '../../cluster/reservations/keys.ts';
import { logPlace } from '../../src/systemd/logs.ts';
import type { Tester } from './tester.ts';
import type { Worker } from './worker.ts';

export interface Call {
  readonly to: number;
  readonly id: number;
  readonly method: keyof Worker;
  readonly args: readonly unknown[];
}

export interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

/** Milliseconds for the workers to start, and for one call. */
const [startTimeout, callTimeout] = [90_000, 240_000];

/** The name of a group has the host and the process of its command. */
export function leaderOf(group: string): (member: GroupMember) => boolean {
  return ({ nodeId, pid }) => group.endsWith(`:${nodeId}:${pid}`);
}

/** The workers of all online hosts. They end when this is disposed of. */
export class Workers implements AsyncDisposable {
  readonly #group: Group;
  readonly #cluster: ClusterStatus;
  readonly #waiting = new Map<
    number,
    { readonly to: number; readonly end: (reply: Omit<Reply, 'id'>) => void }
  >();
  #present: readonly number[] = [];
  #count = 0;

  private constructor(group: Group, cluster: ClusterStatus) {
    this.#group = group;
    this.#cluster = cluster;
    void this.#follow()
      .catch(() => {})
      .then(() => this.#noteWorkers([]));
  }

  static async start(cluster: ClusterStatus, signal: AbortSignal): Promise<Workers> {
    const name = `gfs2-sr:validate:${crypto.randomUUID()}:${cluster.nodeId}:${process.pid}`;
    await using undo = new AsyncDisposableStack();
    const workers = undo.use(new Workers(await joinGroup(name), cluster));
    await askMonitor({ call: 'validate', group: name }, 60_000);
    for (const end = performance.now() + startTimeout; ; await sleep(100)) {
      signal.throwIfAborted();
      const late = cluster.members.find(({ nodeId, online }) => online && !workers.#present.includes(nodeId));
      if (late === undefined) break;
      if (performance.now() > end)
        throw new Error(`${late.name} does not take part; see ${logPlace()} there.`);
    }
    undo.move();
    return workers;
  }

  get testers(): readonly Tester[] {
    const addresses = [...hostsByAddress(readFileSync(hostFiles.corosyncConf, 'utf8'))];
    return this.#cluster.members
      .filter(({ online }) => online)
      .map((member) =>
        this.#toTester(
          member,
          addresses.flatMap(([address, id]) => (id === member.nodeId ? [address] : [])),
        ),
      );
  }

  #toTester(member: ClusterMember, addresses: readonly string[]): Tester {
    const devices = new WeakMap<LunPath, string>();
    let scsiId: string | undefined;
    return {
      ...{ name: member.name, key: keyOf(this.#cluster.name, member.nodeId), addresses },
      inspect: async (configuration) => {
        const sight = await this.#call(member, 'inspect', configuration);
        scsiId = sight.scsiId;
        return sight;
      },
      connect: () => this.#call(member, 'connect'),
      path: (device) => {
        const path: LunPath = {
          ...{ name: `${member.name} by ${device}`, scsiId, isInUse: true },
          command: async (block, { dataIn, dataOut } = {}) => {
            const answer = await this.#call(member, 'command', device, {
              block: encode(block),
              dataIn,
              dataOut: dataOut && encode(dataOut),
            });
            return { ...answer, data: Buffer.from(answer.data, 'base64') };
          },
        };
        devices.set(path, device);
        return path;
      },
      timeReads: (path) => this.#call(member, 'timeReads', devices.get(path) ?? ''),
      reconnect: () => this.#call(member, 'reconnect'),
      ping: (address) => this.#call(member, 'ping', address),
      finish: () => this.#call(member, 'finish'),
    };
  }

  async #call<M extends keyof Worker>(
    { nodeId: to, name }: ClusterMember,
    method: M,
    ...args: Parameters<Worker[M]>
  ): Promise<Awaited<ReturnType<Worker[M]>>> {
    const id = ++this.#count;
    const { promise, resolve: end } = Promise.withResolvers<Omit<Reply, 'id'>>();
    const timer = setTimeout(
      () => end({ error: `It has not answered within ${callTimeout / 1000} s.` }),
      callTimeout,
    );
    this.#waiting.set(id, { to, end });
    try {
      this.#noteWorkers(this.#present);
      await this.#group.send(JSON.stringify({ to, id, method, args } satisfies Call));
      const { value, error } = await promise;
      if (error !== undefined) throw new Error(`${name}: ${error}`);
      return value as Awaited<ReturnType<Worker[M]>>;
    } finally {
      clearTimeout(timer);
      this.#waiting.delete(id);
    }
  }

  async #follow(): Promise<void> {
    const { self, events } = this.#group;
    const isOther = ({ nodeId, pid }: GroupMember): boolean => nodeId !== self.nodeId || pid !== self.pid;
    for await (const event of events) {
      if (event.kind === 'members')
        this.#noteWorkers(event.members.filter(isOther).map(({ nodeId }) => nodeId));
      if (event.kind !== 'message' || !isOther(event.from)) continue;
      const reply = JSON.parse(event.text) as Reply;
      this.#waiting.get(reply.id)?.end(reply);
    }
  }

  #noteWorkers(present: readonly number[]): void {
    this.#present = present;
    for (const { to, end } of this.#waiting.values())
      if (!present.includes(to)) end({ error: 'It has left the validation.' });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#group[Symbol.asyncDispose]();
  }
}

function encode(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}
