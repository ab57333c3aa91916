/** The order of a validation. A check that fails ends it, if later checks depend on that one. */
import { read16 } from 'node-iscsi-initiator';
import { askBlockSize, send } from '../../cluster/reservations/commands.ts';
import { requireSameLun } from '../../cluster/reservations/lun-identity.ts';
import type { Configuration } from '../../volume/providers/driver/index.ts';
import { checkCache, checkDiscard, checkThinPool, checkWriteSame } from './array-checks.ts';
import {
  checkFailover,
  checkFences,
  checkReconnect,
  checkRegistrations,
  checkSharedData,
  findStrangers,
} from './fencing-checks.ts';
import { findSinglePoints, type Hop, judgeLatency, judgeRoutes } from './network-checks.ts';
import { failed, orPassed, passed, type Result, unfinished, type Verdict, warning } from './result.ts';
import { TestArea } from './test-area.ts';
import type { Connection, Sight, TestedPath, Tester } from './tester.ts';

export interface ValidationOptions {
  readonly onResult: (result: Result) => void;
  /** Ends the validation after the current check. */
  readonly signal: AbortSignal;
  /** Asks the admin to pull cables, and returns a signal for the end of that. */
  readonly pullCables?: (() => AbortSignal) | undefined;
}

/** Reports a verdict for each check, also if that throws. Disconnects all hosts at the end. */
export async function validate(
  hosts: readonly Tester[],
  configuration: Configuration,
  options: ValidationOptions,
): Promise<void> {
  await new Validation(hosts, options).run(configuration);
}

class Validation {
  readonly #hosts: readonly Tester[];
  readonly #options: ValidationOptions;
  readonly #sights = new Map<Tester, Sight>();
  readonly #connections = new Map<Tester, Connection>();
  readonly #paths: TestedPath[] = [];
  #area: TestArea | undefined;

  constructor(hosts: readonly Tester[], options: ValidationOptions) {
    this.#hosts = hosts;
    this.#options = options;
  }

  get #isEmpty(): boolean {
    return [...this.#sights.values()].every(({ kind }) => kind === 'blank');
  }

  async run(configuration: Configuration): Promise<void> {
    const isSeen = await this.#check('lun', () => this.#inspect(configuration));
    // A wrong MTU makes the login or the reads hang, so the networks come before the paths.
    const hops: Hop[] = [];
    await this.#check('cluster-network', async () =>
      judgeRoutes(await this.#ping((host) => this.#addressesOfNext(host))),
    );
    const isReached = await this.#check('storage-network', async () => {
      hops.push(...(await this.#ping((host) => this.#sights.get(host)?.portals ?? [])));
      return judgeRoutes(hops);
    });
    if (isSeen && isReached && (await this.#check('paths', () => this.#connect()))) {
      await this.#check('redundancy', async () => findSinglePoints(this.#connections, hops));
      await this.#checkLun();
    }
    await this.#report('clean-up', () => this.#cleanUp());
  }

  /** Answers whether later checks can build on this one. */
  async #check(check: string, work: () => Promise<readonly Verdict[]>): Promise<boolean> {
    return !this.#options.signal.aborted && (await this.#report(check, work));
  }

  async #report(check: string, work: () => Promise<readonly Verdict[]>): Promise<boolean> {
    const verdicts = await work().catch((error: unknown) => [unfinished(error)]);
    for (const verdict of verdicts) this.#options.onResult({ check, ...verdict });
    return verdicts.every(({ state }) => state !== 'failed');
  }

  /** Waits for all hosts, so that none still works during the clean-up. */
  async #onEachHost(work: (host: Tester) => Promise<unknown>): Promise<readonly Verdict[]> {
    const ended = await Promise.allSettled(this.#hosts.map(work));
    return ended.flatMap((each) => (each.status === 'rejected' ? [unfinished(each.reason)] : []));
  }

  async #inspect(configuration: Configuration): Promise<readonly Verdict[]> {
    const errors = await this.#onEachHost(async (host) =>
      this.#sights.set(host, await host.inspect(configuration)),
    );
    return errors.length > 0
      ? errors
      : judgeSights(this.#hosts.map((host) => ({ name: host.name, ...(this.#sights.get(host) as Sight) })));
  }

  #addressesOfNext(host: Tester): readonly string[] {
    const next = this.#hosts[(this.#hosts.indexOf(host) + 1) % this.#hosts.length];
    const last = this.#hosts.at(this.#hosts.indexOf(host) - 1);
    // Both neighbours, because only the host with the greater MTU notices a difference.
    return [...new Set([next, last])].flatMap((other) => (other === host ? [] : (other?.addresses ?? [])));
  }

  async #ping(targetsOf: (host: Tester) => readonly string[]): Promise<readonly Hop[]> {
    return await Promise.all(
      this.#hosts.flatMap((host) =>
        targetsOf(host).map(async (to) => ({ from: host.name, to, route: await host.ping(to) })),
      ),
    );
  }

  async #connect(): Promise<readonly Verdict[]> {
    const problems: Verdict[] = [];
    const errors = await this.#onEachHost(async (host) => this.#connections.set(host, await host.connect()));
    if (errors.length > 0) return errors;
    for (const host of this.#hosts) {
      const { paths, warnings } = this.#connections.get(host) as Connection;
      problems.push(...warnings.map((found) => warning(`${host.name}: ${found}`, 'Repair that path.')));
      if (paths.length === 0)
        problems.push(
          warning(
            `${host.name} has not attached the SR, so its paths were not checked.`,
            'Plug the SR there.',
          ),
        );
      for (const name of paths) {
        const path = host.path(name);
        await requireSameLun(path);
        const { sense } = await send(path, read16(0n, 0), {});
        this.#paths.push({
          host,
          path,
          name: path.name,
          isStandby: sense?.key === 2 && sense.asc === 4 && sense.ascq === 0x0b,
        });
      }
      const own = this.#paths.filter((each) => each.host === host);
      if (own.length > 0 && own.every(({ isStandby }) => isStandby))
        problems.push(
          failed(`All paths of ${host.name} are in standby.`, 'Give it a path to the active controller.'),
        );
    }
    return orPassed(problems, `All ${this.#paths.length} paths lead to the same SCSI id.`);
  }

  async #checkLun(): Promise<void> {
    const active = this.#paths.filter(({ isStandby }) => !isStandby);
    const [first] = active;
    if (first === undefined) return;
    await this.#check('latency', async () => {
      const timings = new Map<string, readonly number[]>();
      for (const { host, path, name } of active) timings.set(name, await host.timeReads(path));
      return judgeLatency(timings);
    });
    await this.#check('thin-pool', () => checkThinPool(first.path));
    if (!this.#isEmpty) return void (await this.#check('cache', () => checkCache(first.path, false)));
    if (!(await this.#check('registrations', () => findStrangers(first)))) return;
    await this.#check('reconnect', () => checkReconnect(first.host));
    const isRegistered = await this.#check('registrations', async () => {
      this.#area = new TestArea(this.#paths, await askBlockSize(first.path));
      return await checkRegistrations(this.#paths);
    });
    const area = this.#area;
    if (
      !isRegistered ||
      area === undefined ||
      !(await this.#check('shared-data', () => checkSharedData(area)))
    )
      return;
    await this.#check('cache', () => checkCache(first.path, true));
    await this.#check('write-same', () => checkWriteSame(area));
    await this.#check('discard', () => checkDiscard(area));
    const { pullCables } = this.#options;
    if ((await this.#check('fence', () => checkFences(this.#paths, area))) && pullCables !== undefined)
      await this.#check('failover', () => checkFailover(this.#paths, area, pullCables()));
  }

  async #cleanUp(): Promise<readonly Verdict[]> {
    const problems = await (this.#area?.restore() ?? Promise.resolve()).then(
      () => [],
      (error: unknown) => [unfinished(error)],
    );
    return orPassed(
      [...problems, ...(await this.#onEachHost((host) => host.finish()))],
      'The LUN and the hosts are as before.',
    );
  }
}

function judgeSights(sights: readonly (Sight & { readonly name: string })[]): readonly Verdict[] {
  const [first] = sights as [(typeof sights)[number]];
  const namesakes = sights.filter((one) =>
    sights.some((other) => other !== one && other.initiator === one.initiator),
  );
  const used = sights.find(({ kind }) => kind === 'other');
  const different = sights.find(
    ({ scsiId, size, kind }) => scsiId !== first.scsiId || size !== first.size || kind !== first.kind,
  );
  // The registrations of an SR's own hosts are an obstacle only to a new SR.
  const obstacle = sights.find((sight) => sight.kind === 'blank' && sight.obstacle !== undefined);
  if (namesakes.length > 0)
    return [
      failed(
        `${namesakes.map(({ name }) => name).join(', ')} have the same iSCSI name.`,
        'Give each host its own name, and restart iscsid.',
      ),
    ];
  if (used !== undefined)
    return [failed(`The LUN carries ${used.carries}, so nothing was tried on it.`, 'Choose an empty LUN.')];
  if (different !== undefined) {
    const describe = ({ name, size, carries }: typeof first): string =>
      `${name} sees ${size} bytes with ${carries}`;
    return [
      failed(
        `${describe(first)}, and ${describe(different)}. Two LUNs have one SCSI id.`,
        'Map one LUN to all hosts, and give each LUN its own serial number.',
      ),
    ];
  }
  if (obstacle !== undefined)
    return [failed(`For ${obstacle.name}, ${obstacle.obstacle}.`, 'Change that on the array.')];
  return [
    first.kind === 'blank'
      ? passed(`All ${sights.length} hosts see the empty LUN ${first.scsiId}.`)
      : warning(
          `The LUN carries ${first.carries}, so no write, registration or fence is tried.`,
          'For all checks, give an empty LUN of the same array.',
        ),
    ...sights.flatMap(({ name, warnings }) =>
      warnings.map((found) => warning(`${name}: ${found}`, 'Repair that path.')),
    ),
  ];
}
