/** Checks, stops and starts the xapi of this host. */
import { accessSync, constants } from 'node:fs';
import { run } from '../../src/commands/run.ts';
import { listProcesses, processState, programName } from '../../src/proc.ts';
import type { XapiService } from '../ha/xapi-health.ts';

/** xapi's own check. It tries for 100 s while xapi starts. */
const healthCheck = '/opt/xensource/libexec/xapi-health-check';
const unit = 'xapi.service';
/** Milliseconds, as xapi sets them for xhad. */
const timeout = 120_000;

export const xapiService: XapiService = {
  interval: 60_000,
  async isHealthy() {
    accessSync(healthCheck, constants.X_OK);
    return await run(healthCheck, [], { timeout }).then(
      () => true,
      () => false,
    );
  },
  async stop() {
    // The order to stop comes first, so that systemd does not restart the killed xapi.
    await run('systemctl', ['--no-block', 'stop', unit]);
    // These fail if xapi has ended already, or cannot be ended. The list of processes tells which.
    await run('systemctl', ['kill', '--signal=KILL', unit]).catch(() => {});
    await run('systemctl', ['stop', unit], { timeout }).catch(() => {});
    return !listProcesses().some((pid) => programName(pid) === 'xapi' && processState(pid) !== 'Z');
  },
  async start() {
    await run('systemctl', ['--no-block', 'start', unit]);
  },
};
