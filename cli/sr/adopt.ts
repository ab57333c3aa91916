import { checkTypedConfig } from '../../volume/config/typed-config.ts';
import type { OwnedSr } from '../../volume/providers/driver/index.ts';
import { loadProvider } from '../../volume/providers/index.ts';
import { UsageError } from '../command/index.ts';
import { readOptions } from '../command/options.ts';
import type { Terminal } from '../text/terminal.ts';
import { introduceSr } from '../text/xe.ts';
import { readDeviceConfig } from './device-config.ts';

/** `gfs2-sr sr adopt` */
export async function adopt(args: readonly string[], { print, readInput }: Terminal): Promise<void> {
  const { flags, words } = readOptions(args, [], ['yes']);
  const { open, configuration } = await readDeviceConfig(words, readInput);
  const provider = await loadProvider(checkTypedConfig(configuration).provider);
  if (provider.findOwner === undefined || provider.adopt === undefined) {
    throw new UsageError('only an SR on a LUN belongs to a cluster');
  }
  const sr = await provider.findOwner(configuration);
  if (sr.isOurs) print(`The SR "${sr.name}" (${sr.uuid}) belongs to this cluster.`);
  else {
    for (const line of describeOwner(sr)) print(line);
    if (!flags.has('yes')) {
      print('Nothing was changed. With --yes, this cluster takes it over.');
      return;
    }
    await provider.adopt(configuration);
    print('It belongs to this cluster now.');
  }
  print('If the pool does not know the SR, run:');
  for (const line of introduceSr(sr, open)) print(`  ${line}`);
}

function describeOwner({ uuid, name, cluster, attached, copyOf }: OwnedSr): readonly string[] {
  const whose = `The SR "${name}" (${uuid}) belongs to the cluster ${cluster}`;
  const hosts = attached === 1 ? 'One host has' : `${attached} hosts have`;
  return [
    copyOf === undefined ? `${whose}.` : `${whose}, and this is a copy: it was made on the LUN ${copyOf}.`,
    attached === 0
      ? 'All its hosts have detached it.'
      : `${hosts} not detached it. Make sure that ${attached === 1 ? 'it is' : 'they are'} off: later writes there are lost.`,
  ];
}
