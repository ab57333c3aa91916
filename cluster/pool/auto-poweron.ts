/** Starts the VMs that xapi starts at a boot. It has skipped those whose SR was not plugged then. */
import { log } from '../../src/posix/log.ts';
import { type XenApi, XenApiError } from '../../src/xen-api.ts';

interface Configured {
  readonly other_config: Readonly<Record<string, string>>;
}

interface VmRecord extends Configured {
  readonly uuid: string;
  readonly power_state: string;
  readonly is_a_template: boolean;
  readonly is_a_snapshot: boolean;
  readonly VBDs: readonly string[];
}

const isAutomatic = ({ other_config }: Configured): boolean => other_config.auto_poweron === 'true';

/** A VM that cannot start is logged. Another host may be starting it, or it needs a second SR. */
export async function startAutoPowerOn(xapi: XenApi, srs: readonly string[]): Promise<void> {
  const [pool] = Object.values(await xapi.call<Record<string, Configured>>('pool.get_all_records'));
  if (pool === undefined || !isAutomatic(pool) || 'rolling_upgrade_in_progress' in pool.other_config) return;
  for (const [ref, vm] of Object.entries(await xapi.call<Record<string, VmRecord>>('VM.get_all_records'))) {
    if (!isAutomatic(vm) || vm.power_state !== 'Halted' || vm.is_a_template || vm.is_a_snapshot) continue;
    try {
      if (!(await srsOf(xapi, vm)).some((sr) => srs.includes(sr))) continue;
      await xapi.call('VM.start', ref, false, false);
      log('info', `the VM ${vm.uuid} has auto_poweron, and is started`);
    } catch (error) {
      if (!(error instanceof XenApiError)) throw error;
      log('warning', `the VM ${vm.uuid} has auto_poweron, but was not started: ${error.message}`);
    }
  }
}

async function srsOf(xapi: XenApi, { VBDs }: VmRecord): Promise<readonly string[]> {
  const srs: string[] = [];
  for (const vbd of VBDs) {
    const { empty, VDI } = await xapi.call<{ empty: boolean; VDI: string }>('VBD.get_record', vbd);
    if (!empty) srs.push(await xapi.call<string>('SR.get_uuid', await xapi.call<string>('VDI.get_SR', VDI)));
  }
  return srs;
}
