/** Shows coalescing as a task of xapi, with the name and the keys that sm gives its own. Xen Orchestra lists it. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostPaths } from '../../src/host-paths.ts';
import { makeHostFolder } from '../../src/own-folder.ts';
import { log } from '../../src/posix/log.ts';
import { listFolder, processStart, readText } from '../../src/proc.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { withXenApi, type XenApi, XenApiError } from '../../src/xen-api.ts';
import { gcFolder } from '../store/gc-notes.ts';

/** Milliseconds for xapi, and between two reports of the progress. */
const [limit, interval] = [10_000, 3_000];

/** No merge waits for xapi, or fails because of it. */
export class CoalescingTask {
  readonly #sr: string;
  /** Names the task for the next pass, in case this process dies. */
  readonly #file: string;
  #task: string | undefined;
  #calls: Promise<void> = Promise.resolve();
  #waiting = 0;
  #reportedAt = Number.NEGATIVE_INFINITY;

  constructor(sr: string) {
    this.#sr = sr;
    this.#file = join(gcFolder(), `task.${process.pid}.${processStart(process.pid)}`);
    const orphans = listFolder(gcFolder()).filter(isOrphan);
    if (orphans.length > 0) this.#call((xapi) => destroyOrphans(xapi, orphans));
  }

  /** Creates the task with the first report. So a pass without work has none. */
  report(progress: number): void {
    const isFirst = this.#reportedAt === Number.NEGATIVE_INFINITY;
    if (!isFirst && (this.#waiting > 0 || performance.now() - this.#reportedAt < interval)) return;
    this.#reportedAt = performance.now();
    this.#call(async (xapi) => {
      this.#task ??= await this.#create(xapi);
      await xapi.call('task.set_progress', this.#task, progress);
    });
  }

  async end(status: 'success' | 'failure' | 'cancelled'): Promise<void> {
    await this.#calls;
    if (this.#task === undefined) return;
    this.#call(async (xapi) => {
      await xapi.call('task.set_progress', this.#task, 1);
      await xapi.call('task.set_status', this.#task, status);
      // A pass runs every few minutes, and xapi would keep each task for an hour.
      await xapi.call('task.destroy', this.#task);
      rmSync(this.#file, { force: true });
    });
    await this.#calls;
  }

  async #create(xapi: XenApi): Promise<string> {
    const sr = await xapi.call<string>('SR.get_by_uuid', this.#sr);
    const task = await xapi.call<string>(
      'task.create',
      'Garbage Collection',
      `Garbage collection for SR ${this.#sr}`,
    );
    this.#task = task;
    makeHostFolder(gcFolder());
    writeFileSync(this.#file, task, { mode: 0o600 });
    await xapi.call('task.set_other_config', task, { applies_to: sr });
    return task;
  }

  #call(work: (xapi: XenApi) => Promise<void>): void {
    if (!existsSync(hostPaths.xapi)) return;
    this.#waiting++;
    this.#calls = this.#calls
      .then(() => withXenApi(limit, work))
      .catch((error: unknown) => {
        this.#reportedAt = performance.now() + 20 * interval;
        log('info', `xapi does not show the coalescing in the SR ${this.#sr}: ${messageOf(error)}`);
      })
      .finally(() => {
        this.#waiting--;
      });
  }
}

function isOrphan(name: string): boolean {
  const [, pid, start] = /^task\.(\d+)\.(.+)$/.exec(name) ?? [];
  return pid !== undefined && processStart(Number(pid)) !== Number(start);
}

async function destroyOrphans(xapi: XenApi, names: readonly string[]): Promise<void> {
  for (const file of names.map((name) => join(gcFolder(), name))) {
    try {
      await xapi.call('task.destroy', readText(file) ?? '');
    } catch (error) {
      // xapi has restarted, and has forgotten the task.
      if (!(error instanceof XenApiError)) throw error;
    }
    rmSync(file, { force: true });
  }
}
