import { writeFileSync } from 'node:fs';
import { requireCluster, takeTurnOnLun } from '../../cluster/index.ts';
import { installedVersion } from '../../src/version.ts';
import { checkTypedConfig } from '../../volume/config/typed-config.ts';
import type { Configuration } from '../../volume/providers/driver/index.ts';
import { transportFor } from '../../volume/providers/lun/transports.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import { stoppedBySignals } from '../sr/background.ts';
import { findDeviceConfig } from '../sr/device-config.ts';
import { linesFor } from '../text/sentences.ts';
import type { Terminal } from '../text/terminal.ts';
import { Workers } from './calls.ts';
import { failed, type Result } from './result.ts';
import { type ValidationOptions, validate } from './validation.ts';

const styles = { passed: 'good', warning: 'warning', failed: 'bad' } as const;

/** `gfs2-sr pool validate` */
export async function validatePool(args: readonly string[], terminal: Terminal): Promise<void> {
  const { values, flags, words } = readOptions(args, ['report', 'pull-cables'], ['json']);
  const seconds = values['pull-cables'];
  if (seconds !== undefined && !/^[1-9]\d{0,3}$/.test(seconds))
    throw new UsageError('--pull-cables takes a whole number of seconds, up to 9999');
  const configuration = await findDeviceConfig(words, terminal.readInput);
  if (checkTypedConfig(configuration).provider === 'path')
    throw new UsageError('only a LUN can be validated');
  const results: Result[] = [];
  const toJson = () => ({ version: installedVersion(), results: results.map((result) => ({ ...result })) });
  const signal = stoppedBySignals();
  const onResult = (result: Result): void => {
    results.push(result);
    if (!flags.has('json')) for (const line of describe(result, terminal)) terminal.print(line);
  };
  const pullCables = (): AbortSignal => {
    terminal.note(`Pull a storage cable, or fail a controller over. Restore it within ${seconds} s.`);
    return AbortSignal.any([signal, AbortSignal.timeout(Number(seconds) * 1000)]);
  };
  // A report that cannot be written must not fail after minutes.
  if (values.report !== undefined) writeFileSync(values.report, '');
  try {
    await run(configuration, {
      onResult,
      signal,
      pullCables: seconds === undefined ? undefined : pullCables,
    });
    signal.throwIfAborted();
  } catch (error) {
    onResult({
      check: 'validation',
      ...failed(`It has not finished: ${(error as Error).message}`, 'Repeat the command.'),
    });
  }
  if (values.report !== undefined)
    writeFileSync(values.report, `${JSON.stringify(toJson(), undefined, 2)}\n`);
  if (flags.has('json')) terminal.printJson(toJson());
  const count = results.filter(({ state }) => state === 'failed').length;
  if (count > 0)
    throw new Error(
      `${count} ${count === 1 ? 'check has' : 'checks have'} failed, and some later ones may not have run.`,
    );
}

async function run(configuration: Configuration, options: ValidationOptions): Promise<void> {
  const cluster = await requireCluster();
  for (const { name } of cluster.members.filter(({ online }) => !online))
    options.onResult({
      check: 'hosts',
      ...failed(`${name} is offline, so it was not checked.`, 'Start it, and repeat the command.'),
    });
  await using _turn = await takeTurnOnLun(await (await transportFor(configuration)).scsiIdOf(configuration));
  await using workers = await Workers.start(cluster, options.signal);
  await validate(workers.testers, configuration, options);
}

function describe({ check, state, found, fix }: Result, { width, paint }: Terminal): readonly string[] {
  const [first = '', ...rest] = linesFor(
    { width },
    `${state.padEnd(7, '_')} ${check}: ${found}${fix === undefined ? '' : ` ${fix}`}`,
    ' '.repeat(8),
  );
  return [`${paint(state.padEnd(7), styles[state])}${first.slice(7)}`, ...rest];
}
