import { strict as assert } from 'node:assert';
import { chapSecrets, type LunName, portals, scsiId, targets } from '../lab/target.ts';
import type { Scenario, Stage } from './scenario.ts';
import { chapConfig, lunConfig, probeRows, targetConfig } from './support/sr.ts';

/** Its number is in another form than those below 256. */
const blank: LunName = { target: 'pool', number: 300 };

export const probe: Scenario = {
  name: 'probe',
  letter: 'a',
  title: 'probe an array',
  proves:
    'SR.probe finds targets and LUNs, with and without CHAP and in both portal groups; it writes nothing and leaves no session',
  hosts: 1,
  minutes: 20,
  run: probeFromNothing,
};

/** The three steps, on LUNs that nobody uses and no host is logged in to. */
async function probeFromNothing({ host, target, step }: Stage): Promise<void> {
  const prober = host(1);
  const luns = await target.luns();
  const pool = luns.filter((lun) => lun.target === 'pool' && lun.mapped);
  const wrong = 'not-the-secret-1';
  await target.erase(blank);
  const before = { changes: await target.changes(luns), counts: await bothSessions(target) };
  assert.deepEqual(await prober.sessions(), [], 'the host is logged in nowhere');

  for (const address of ['10.90.2.10', '10.90.2.210']) {
    await step(`first step, portal ${address}`, async () => {
      const rows = await probeRows(prober, { provider: 'iscsi', ips: address });
      assert.deepEqual(
        rows.map(({ configuration }) => configuration.iqns).sort(),
        Object.values(targets).sort(),
      );
      const row = rows.find(({ configuration }) => configuration.iqns === targets.pool);
      assert.equal(row?.complete, false);
      const listed = row?.extra_info.portals?.split(' ').sort();
      assert.deepEqual(
        listed,
        portals.pool.map(({ address, port, group }) => `${address}:${port},${group}`).sort(),
      );
      return `${rows.length} targets; ${targets.pool} at ${listed?.join(' ')}`;
    });
  }
  for (const addresses of [['10.90.2.10'], ['10.90.2.210'], ['10.90.2.10', '10.90.2.110', '10.90.2.210']]) {
    await step(`second step, LUNs over ${addresses.join(' ')}`, async () => {
      const rows = await probeRows(prober, targetConfig('pool', addresses));
      assert.deepEqual(
        rows.map(({ configuration, extra_info }) => `${extra_info.LUN} ${configuration.ScsiId}`).sort(),
        pool.map((lun) => `${lun.number} ${scsiId(lun)}`).sort(),
      );
      for (const address of addresses)
        assert.match(rows[0]?.extra_info.portals ?? '', new RegExp(`${address}:`));
      return `LUNs ${rows.map(({ extra_info }) => extra_info.LUN).join(' ')}, each with its own SCSI id`;
    });
  }
  await step(`third step, LUN ${blank.number}`, async () => {
    const rows = await probeRows(prober, await lunConfig(target, blank));
    assert.equal(rows.length, 1);
    assert.equal(rows[0]?.complete, true);
    assert.equal(rows[0]?.extra_info.carries, 'nothing');
    return 'complete, carries nothing';
  });

  const secrets = chapConfig(chapSecrets());
  const refused = {
    'no CHAP': {},
    'a wrong secret': { ...secrets, chappassword: wrong },
    'a wrong secret of the target': { ...secrets, incoming_chappassword: wrong },
  };
  for (const [what, chap] of Object.entries(refused)) {
    await step(`the target with CHAP, ${what}`, async () => {
      const error = await prober.refusal('SR.probe', {
        configuration: { ...targetConfig('chap'), ...chap },
      });
      assert.equal(error.code, 'SR_BACKEND_FAILURE_68', error.message);
      for (const secret of [secrets.chappassword, secrets.incoming_chappassword, wrong])
        assert(!error.message.includes(secret ?? ''), 'a secret in an error');
      return error.sentence;
    });
  }
  await step('the target with CHAP in both directions', async () => {
    const rows = await probeRows(prober, { ...targetConfig('chap'), ...secrets });
    assert.deepEqual(rows.map(({ extra_info }) => extra_info.LUN).sort(), ['0', '1']);
    const [chosen] = await probeRows(prober, rows[0]?.configuration ?? {});
    assert.equal(chosen?.complete, true);
    return `LUNs ${rows.map(({ extra_info }) => extra_info.LUN).join(' ')}; with the SCSI id complete`;
  });

  await step('what it left on the target', async () => {
    const counts = await bothSessions(target);
    assert.deepEqual(await target.changes(luns), before.changes, 'no LUN was written');
    const [begun, ended] = [counts.logins - before.counts.logins, counts.logouts - before.counts.logouts];
    assert.equal(counts.open, 0, 'no session is left');
    assert.equal(counts.lost, before.counts.lost, 'no session ended without a logout');
    assert(begun > 0);
    assert.equal(ended, begun);
    assert.deepEqual(await prober.sessions(), [], 'the kernel has no session');
    return `${begun} logins, ${ended} logouts, 0 sessions, 0 writes on ${luns.length} LUNs`;
  });
}

type Target = Stage['target'];

async function bothSessions(target: Target) {
  const [pool, chap] = [await target.sessions('pool'), await target.sessions('chap')];
  return {
    open: pool.open + chap.open,
    logins: pool.logins + chap.logins,
    logouts: pool.logouts + chap.logouts,
    lost: pool.lost + chap.lost,
  };
}
