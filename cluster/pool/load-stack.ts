/** Restarts the coordinator's xapi after its cluster stack has changed. Other hosts restart their xapi before they become the coordinator. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../../src/smapi/errors.ts';
import { messageOf } from '../../src/text/error-message.ts';
import { withXenApi, type XenApi } from '../../src/xen-api.ts';
import { type Note, onAll } from './bring-up.ts';
import { callHost } from './host-calls.ts';
import { type PoolHost, readPool } from './pool.ts';

/** Milliseconds for the restart, for one question to xapi, and between two questions. */
const timeout = 300_000;
const limit = 60_000;
const pause = 2_000;

/** @throws PluginError `HostFailed` */
export async function loadStack(note: Note): Promise<void> {
  const restarted = await withXenApi(limit, (xapi) => restartIfNeeded(xapi, note));
  if (restarted === undefined) return;
  const end = performance.now() + timeout;
  for (;;) {
    await sleep(pause);
    try {
      return await withXenApi(limit, (xapi) => requireReady(xapi, restarted));
    } catch (error) {
      if (performance.now() < end) continue;
      throw new PluginError(
        'HostFailed',
        `xapi on ${restarted.label} is not ready after its restart (${messageOf(error)}); run there: xe-toolstack-restart`,
      );
    }
  }
}

async function restartIfNeeded(xapi: XenApi, note: Note): Promise<PoolHost | undefined> {
  const { hosts, coordinator, ha } = await readPool(xapi);
  const host = hosts.find(({ ref }) => ref === coordinator);
  if (host === undefined || ha !== undefined) return undefined;
  if ((await callHost(xapi, host, 'status')).stack?.needsRestart !== true) return undefined;
  const tasks = await xapi.call<Readonly<Record<string, TaskRecord>>>('task.get_all_records');
  const task = Object.values(tasks).find(({ status }) => status === 'pending');
  if (task !== undefined) {
    note(
      `xapi on ${host.label} needs a restart before you enable high availability, but it runs the task ${JSON.stringify(task.name_label)}. Repeat this command later.`,
    );
    return undefined;
  }
  note(
    `restarting xapi on ${host.label} for its new settings of high availability: up to a minute; VMs keep running`,
  );
  // xapi may stop before it has passed on the answer. The wait for the new xapi finds a real failure.
  await callHost(xapi, host, 'restart-xapi').catch(() => {});
  return host;
}

interface TaskRecord {
  readonly name_label: string;
  readonly status: string;
}

async function requireReady(xapi: XenApi, before: PoolHost): Promise<void> {
  const { hosts } = await readPool(xapi);
  if (before.isEnabled && !hosts.some(({ ref, isEnabled }) => ref === before.ref && isEnabled))
    throw new Error('its host is disabled');
  for (const [{ ref }, { stack }] of await onAll(xapi, hosts, 'status'))
    if (ref === before.ref && stack?.needsRestart === true) throw new Error('it has its old settings');
}
