import { expect, it } from 'vitest';
import { type XenApi, XenApiError } from '../../src/xen-api.ts';
import { startAutoPowerOn } from './auto-poweron.ts';

const automatic = { auto_poweron: 'true' };
const halted = { power_state: 'Halted', is_a_template: false, is_a_snapshot: false, other_config: automatic };
/** The ref of a VBD is the uuid of its SR, or `empty`. */
const vms = {
  broken: { ...halted, VBDs: ['late'] },
  wanted: { ...halted, VBDs: ['empty', 'local', 'late'] },
  elsewhere: { ...halted, VBDs: ['local'] },
  manual: { ...halted, other_config: {}, VBDs: ['late'] },
  running: { ...halted, power_state: 'Running', VBDs: ['late'] },
  snapshot: { ...halted, is_a_snapshot: true, VBDs: ['late'] },
};

async function startedWith(poolConfig: Readonly<Record<string, string>>): Promise<readonly string[]> {
  const started: string[] = [];
  const fakeXapi = {
    async call(method: string, ref: string) {
      if (method === 'pool.get_all_records') return { pool: { other_config: poolConfig } };
      if (method === 'VM.get_all_records') return vms;
      if (method === 'VBD.get_record') return { empty: ref === 'empty', VDI: ref };
      if (method !== 'VM.start') return ref;
      if (ref === 'broken') throw new XenApiError(method, 'HOST_NOT_ENOUGH_FREE_MEMORY', []);
      return started.push(ref);
    },
  };
  await startAutoPowerOn(fakeXapi as XenApi, ['late']);
  return started;
}

it('starts the auto_poweron VMs of an SR that was plugged late, also after one that cannot start', async () => {
  expect(await startedWith(automatic)).toEqual(['wanted']);
});

it('starts none without auto_poweron in the pool, or during a rolling upgrade', async () => {
  expect(await startedWith({})).toEqual([]);
  expect(await startedWith({ ...automatic, rolling_upgrade_in_progress: 'true' })).toEqual([]);
});
