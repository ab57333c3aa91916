/**
 * The fence agent `gfs2-sr-fence-storage`, for dlm.conf. Through the monitor of this host, it asks all hosts to remove the
 * registrations of a lost host from their LUNs. Reads lines `key=value` from standard input. Exit code 0 means fenced.
 */
import { text } from 'node:stream/consumers';
import { PluginError } from '../../src/smapi/errors.ts';
import { askMonitor } from '../guard/requests.ts';
import { runAgent } from './run-agent.ts';

/** Milliseconds; dlm_controld tries again after a failure. */
const timeout = 45_000;

async function main(): Promise<number> {
  try {
    const request = await text(process.stdin);
    // dlm_controld asks for `on` to end a fence. Here a host does that when it attaches an SR.
    if (/^\s*action\s*=\s*(on|unfence)\s*$/m.test(request)) return 0;
    const host = Number(/^\s*node\s*=\s*(\d+)\s*$/m.exec(request)?.[1]);
    if (!Number.isInteger(host)) {
      throw new PluginError('InvalidFenceRequest', 'No node= names the host to fence by its number.');
    }
    await askMonitor({ call: 'fence', host }, timeout);
    return 0;
  } catch (error) {
    process.stderr.write(`gfs2-sr-fence-storage: ${(error as Error).message}\n`);
    return 1;
  }
}

void runAgent(main);
