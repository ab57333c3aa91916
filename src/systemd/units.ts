/** Starts and stops systemd's units, over the system bus. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PluginError } from '../smapi/errors.ts';
import { type FinishedJob, type Systemd, systemdTimeout, systemdUnavailable, withSystemd } from './bus.ts';
import { followLog, logOf } from './logs.ts';

/** Options for starting and stopping a unit. */
export interface UnitOptions {
  /** Milliseconds for the unit to start or stop; 60,000 by default. */
  readonly deadline?: number;
}

/**
 * Milliseconds between two checks of a unit whose job does not end. systemd can forget its subscribers, so
 * the signal may never come.
 */
const checkInterval = 1_000;
/** Milliseconds for systemd to answer after the deadline of a job. */
const answerTimeout = 5_000;

/**
 * Starts a unit and waits until it is active. Does nothing if the unit is already active. Also starts a unit
 * that has failed before.
 *
 * @throws PluginError `UnitMissing`, `UnitFailed` or `SystemdUnavailable`.
 */
export async function startUnit(name: string, options: UnitOptions = {}): Promise<void> {
  await change(name, options, {
    verb: 'started',
    reached: (state) => state === 'active',
    async request(systemd, state) {
      // This also resets the limit on the number of starts.
      if (state === 'failed') await systemd.call('ResetFailedUnit', 's', [name]);
      return systemd.call('StartUnit', 'ss', [name, 'replace']);
    },
  });
}

/**
 * Stops a unit and waits until it is inactive. Does nothing if the unit is inactive or not installed.
 *
 * @throws PluginError `UnitFailed` or `SystemdUnavailable`.
 */
export async function stopUnit(name: string, options: UnitOptions = {}): Promise<void> {
  await change(name, options, {
    verb: 'stopped',
    reached: (state) => state === 'inactive' || state === 'failed',
    request: (systemd) => systemd.call('StopUnit', 'ss', [name, 'replace']),
  });
}

/** Makes systemd read its unit files again. */
export async function reloadUnits(): Promise<void> {
  await manage('reload its units', (systemd) => systemd.call('Reload'));
}

/** Sets whether units start at boot, and makes systemd read its unit files again. */
export async function setStartsAtBoot(names: readonly string[], atBoot: boolean): Promise<void> {
  await manage(`${atBoot ? 'enable' : 'disable'} ${names.join(' and ')}`, async (systemd) => {
    if (atBoot) await systemd.call('EnableUnitFiles', 'asbb', [names, false, true]);
    else await systemd.call('DisableUnitFiles', 'asb', [names, false]);
    await systemd.call('Reload');
  });
}

interface Change {
  readonly verb: 'started' | 'stopped';
  readonly reached: (activeState: string) => boolean;
  /** Returns the job's object path. */
  readonly request: (systemd: Systemd, activeState: string) => Promise<unknown>;
}

async function change(name: string, { deadline = 60_000 }: UnitOptions, change: Change): Promise<void> {
  const end = performance.now() + deadline;
  const quoteLog = followLog(name);
  try {
    await withSystemd(deadline + answerTimeout, async (systemd) => {
      const finished: FinishedJob[] = [];
      // Subscribe first, because a job may end before its path is known here.
      await systemd.onJobRemoved((job) => finished.push(job));
      const unit = await systemd.loadUnit(name);
      const state = await systemd.unitProperty(unit, 'ActiveState');
      if (change.reached(state)) return;
      await requireLoaded(systemd, unit, name);
      const job = String(await change.request(systemd, state));
      const result = await jobResult(systemd, unit, job, finished, change, end);
      // Only the unit's state counts, because a job can fail because of another unit.
      const after = await systemd.unitProperty(unit, 'ActiveState');
      if (change.reached(after) && !(change.verb === 'stopped' && after === 'failed')) return;
      const why =
        result === undefined
          ? `systemd has not ended its job within ${deadline / 1000} s`
          : `its job ended as ${result}`;
      throw failed(name, change.verb, `${why}, and it is ${after}`, await quoteLog());
    });
  } catch (error) {
    if (error instanceof PluginError) throw error;
    throw isRefusal(error)
      ? failed(name, change.verb, error.message.replace(/\.+$/, ''))
      : systemdUnavailable(`${name} could not be ${change.verb}`, error);
  }
}

async function requireLoaded(systemd: Systemd, unit: string, name: string): Promise<void> {
  const load = await systemd.unitProperty(unit, 'LoadState');
  if (load === 'not-found') {
    throw new PluginError(
      'UnitMissing',
      `There is no ${name} on this host; install the package that it belongs to.`,
    );
  }
  if (load === 'masked') {
    throw new PluginError('UnitMissing', `${name} is masked on this host; run systemctl unmask ${name}.`);
  }
}

/**
 * Waits for the result of a job. Returns the unit's state if the unit has changed although no signal came,
 * and undefined if the job has not ended.
 */
async function jobResult(
  systemd: Systemd,
  unit: string,
  job: string,
  finished: readonly FinishedJob[],
  { reached }: Change,
  end: number,
): Promise<string | undefined> {
  let nextCheck = performance.now() + checkInterval;
  while (performance.now() < end) {
    const ended = finished.find(({ path }) => path === job);
    if (ended !== undefined) return ended.result;
    if (performance.now() >= nextCheck) {
      const state = await systemd.unitProperty(unit, 'ActiveState');
      if (reached(state)) return state;
      nextCheck = performance.now() + checkInterval;
    }
    await sleep(20);
  }
  return undefined;
}

async function manage(what: string, use: (systemd: Systemd) => Promise<unknown>): Promise<void> {
  try {
    await withSystemd(systemdTimeout, use);
  } catch (error) {
    if (error instanceof PluginError) throw error;
    throw isRefusal(error)
      ? new PluginError('UnitFailed', `systemd could not ${what}: ${error.message}`)
      : systemdUnavailable(`systemd could not ${what}`, error);
  }
}

function failed(name: string, verb: string, why: string, quote = ''): PluginError {
  return new PluginError('UnitFailed', `${name} could not be ${verb}: ${why}; see ${logOf(name)}.${quote}`);
}

/** Whether systemd itself refused the request, with a message. */
function isRefusal(error: unknown): error is Error {
  return (
    error instanceof Error && 'type' in error && String(error.type).startsWith('org.freedesktop.systemd1')
  );
}
