import { expect, it } from 'vitest';
import { PluginError } from '../../../src/smapi/errors.ts';
import { askBusyDaemons } from './busy-daemons.ts';

function failsWith(...kinds: PluginError['name'][]): () => Promise<string> {
  return async () => {
    const kind = kinds.shift();
    if (kind !== undefined) throw new PluginError(kind, `${kind}.`);
    return 'quorate';
  };
}

it('an attach outlasts a slow daemon, but neither a hung one nor a refusal', async () => {
  const silent = 'DaemonSilent';
  expect(await askBusyDaemons(failsWith(silent, silent))).toBe('quorate');
  await expect(askBusyDaemons(failsWith(silent, silent, silent))).rejects.toThrow(silent);
  await expect(askBusyDaemons(failsWith('ClusterNotQuorate'))).rejects.toThrow('ClusterNotQuorate');
});
