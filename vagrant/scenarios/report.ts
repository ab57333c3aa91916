import { strict as assert } from 'node:assert';
import type { Scenario } from './scenario.ts';
import { formCluster } from './support/cluster.ts';
import type { Host } from './support/host.ts';
import { loseHost, networkCut, powerCut } from './support/lose-host.ts';
import { temporarySr } from './support/temporary-sr.ts';

export const report: Scenario = {
  name: 'report',
  title: 'a host is fenced after a power cut, and after a network cut',
  proves: 'gfs2-sr diagnostics --pool says who fenced whom and why, also on the host that was reset',
  hosts: 2,
  async run(stage) {
    const { hosts, host, step, afterwards } = stage;
    await step('a cluster without a fencing device', () => formCluster(hosts, 'storage'));
    afterwards(() => formCluster(hosts, 'power'));
    const sr = await temporarySr(stage, host(1), { target: 'pool', number: 1 }, 'the SR of scenario report');
    for (const [fault, why] of [
      [powerCut, 'it is silent on the network'],
      [networkCut, 'it still writes heartbeats'],
    ] as const) {
      const { lost } = await loseHost(stage, sr, fault);
      await step('the reports', async () => {
        const found: string[] = [];
        for (const each of hosts) {
          // A power cut leaves no reason on its host.
          if (each.name === lost && fault === powerCut) continue;
          const lines = await listFences(each);
          const wanted = new RegExp(
            each.name === lost ? 'Reset of this host' : `fences ${lost} .* because ${why}`,
          );
          const line = lines.findLast((text) => wanted.test(text));
          if (each.name === lost || line !== undefined) found.push(line ?? assert.fail(lines.join('\n')));
        }
        assert.match(found.join('\n'), / fences /);
        return found.join('; ');
      });
    }
  },
};

/** The lab has no xapi, so each report has only its own host, and fails for the others. */
async function listFences(host: Host): Promise<readonly string[]> {
  const { stdout } = await host.exec(['gfs2-sr', 'diagnostics', '--pool'], { expect: [1], timeout: 300_000 });
  return /==== fences and resets ====\n(.*?)\n\n/s.exec(stdout)?.[1]?.split('\n') ?? [];
}
