import { attach } from '../../volume/calls/sr-attach.ts';
import { detach } from '../../volume/calls/sr-detach.ts';
import { checkTypedConfig } from '../../volume/config/typed-config.ts';
import type { Configuration, Fsck, FsckOutput } from '../../volume/providers/driver/index.ts';
import { loadProvider } from '../../volume/providers/index.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';
import { stoppedBySignals } from './background.ts';
import { check } from './check.ts';
import { findDeviceConfig } from './device-config.ts';

const dbg = 'gfs2-sr sr fsck';

/** `gfs2-sr sr fsck` */
export async function fsck(args: readonly string[], terminal: Terminal): Promise<void> {
  const { flags, words } = readOptions(args, [], ['yes', 'block', 'unblock']);
  if (flags.size > 1) throw new UsageError('--yes, --block and --unblock exclude each other');
  const configuration = await findDeviceConfig(words, terminal.readInput);
  const provider = await loadProvider(checkTypedConfig(configuration).provider);
  if (provider.fsck === undefined) throw new UsageError('only an SR on a LUN has a gfs2');
  const filesystem = await provider.fsck(configuration);
  const output = { onLine: terminal.print, signal: stoppedBySignals() };
  if (flags.has('yes')) return await repair(filesystem, configuration, output, terminal);
  if (flags.size === 0) return await preview(filesystem, output, terminal);
  await filesystem.setBlocked(flags.has('block'));
  terminal.print(
    flags.has('block')
      ? 'No host can attach the SR now. Unplug it or reset the hosts that still have it. Then run this command without --block.'
      : 'Hosts can attach the SR again.',
  );
}

async function preview(filesystem: Fsck, output: FsckOutput, { print }: Terminal): Promise<void> {
  const { result, isBlocked } = await filesystem.check(output);
  if (result !== 'clean')
    throw new Error(
      'The filesystem needs a repair. Nothing was changed. Take a snapshot of the LUN on the array, and run this command with --yes.',
    );
  print(
    `The filesystem is in order.${isBlocked ? ' To let hosts attach the SR again, run this command with --unblock.' : ''}`,
  );
}

async function repair(
  filesystem: Fsck,
  given: Configuration,
  output: FsckOutput,
  terminal: Terminal,
): Promise<void> {
  const { result, configuration } = await filesystem.repair(output);
  if (result === 'damaged') {
    throw new Error(
      'The filesystem is still damaged, so the SR stays blocked. Repeat this command. If that does not help, run it with --unblock, and copy the disks to another SR.',
    );
  }
  terminal.print(
    `The filesystem is ${result === 'clean' ? 'in order' : 'repaired'}. The catalog and the images follow.`,
  );
  const sr = await attach({ dbg, configuration: { ...given, ...configuration } });
  try {
    await check([sr], terminal);
  } finally {
    await detach({ dbg, sr });
    terminal.print('Plug the SR on all hosts now (xe pbd-plug).');
  }
}
