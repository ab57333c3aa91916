/** Probes a LUN while hosts use its SR. */
import { strict as assert } from 'node:assert';
import type { IscsiTarget, LunName } from '../../lab/target.ts';
import type { Host } from '../support/host.ts';
import { startLoad } from '../support/load.ts';
import type { Volume } from '../support/smapi.ts';
import { activate, lunConfig, probeRows } from '../support/sr.ts';

/** READ (10) and (16). */
const reads = [0x28, 0x88];
/** TEST UNIT READY, INQUIRY, MODE SENSE, READ CAPACITY, PERSISTENT RESERVE IN, REPORT LUNS and MAINTENANCE IN. */
const questions = [0x00, 0x12, 0x1a, 0x5a, 0x25, 0x9e, 0x5e, 0xa0, 0xa3];

/** The SR that a probe must find. */
export interface UsedSr {
  readonly lun: LunName;
  readonly uuid: string;
  readonly name: string;
}

/** A host without a session finds the SR that another host has mounted. */
export async function probeFromOutside(
  host: Host,
  target: IscsiTarget,
  { lun, uuid, name }: UsedSr,
): Promise<string> {
  const chosen = await lunConfig(target, lun);
  let found = '';
  // The LUN's own counters do not serve here, because gfs2 on the other host writes at any time.
  const commands = await target.commandsOf(host.name, async () => {
    const row = (await probeRows(host, chosen)).find((each) => each.sr !== undefined);
    assert.equal(row?.sr?.uuid, uuid);
    assert.equal(row?.sr?.name, name);
    assert.equal(row?.sr?.clustered, true);
    assert.equal(row?.configuration.sr_uuid, uuid);
    assert.equal(row?.complete, true);
    found = `${row?.sr?.name}, ${row?.sr?.total_space} bytes, ${row?.sr?.health.join(': ')}`;
  });
  assert(
    commands.some((code) => reads.includes(code)),
    'the target has seen no read of the probe',
  );
  assert.deepEqual(
    commands.filter((code) => ![...reads, ...questions].includes(code)),
    [],
  );
  assert.deepEqual(await host.sessions(), []);
  return `${found}; ${commands.length} commands`;
}

/** A host probes the LUN on which its own disk writes. No probe may end a session of the kernel. */
export async function probeUnderLoad(
  host: Host,
  target: IscsiTarget,
  { lun, uuid }: UsedSr,
  volume: Volume,
): Promise<string> {
  const chosen = await lunConfig(target, lun);
  const disk = await activate(host, volume);
  // Without the pause, the writes take most of an emulated processor.
  const write = 'dd if=/dev/urandom of="$1" bs=64k count=4 oflag=direct conv=notrunc status=none && sleep 1';
  const load = await startLoad(host, 'io', write, [disk.device]);
  const before = {
    sessions: await host.sessions(),
    counts: await target.sessions('pool'),
    log: await host.kernelLogMark(),
  };
  assert(before.sessions.length > 0);
  let probes = 0;
  const started = performance.now();
  while (performance.now() - started < 20_000 || probes < 3) {
    const rows = await probeRows(host, chosen);
    assert(rows.some((row) => row.sr?.uuid === uuid));
    probes += 1;
  }
  const { rounds, failures } = await load.look();
  await load.stop();
  await disk.deactivate();
  const counts = await target.sessions('pool');
  assert.deepEqual(failures, []);
  assert(rounds > 0);
  assert.deepEqual(await host.sessions(), before.sessions, "the kernel's sessions are the same");
  assert.equal(counts.open, before.counts.open);
  assert.equal(counts.lost, before.counts.lost);
  const begun = counts.logins - before.counts.logins;
  assert.equal(counts.logouts - before.counts.logouts, begun);
  const complaints = (await host.kernelLogSince(before.log)).filter((line) =>
    /iscsi|conn error|connection\d|I\/O error|reset|gfs2|sd[a-z]+\]/i.test(line),
  );
  assert.deepEqual(complaints, [], 'the kernel said nothing of iSCSI');
  return `${probes} probes with ${begun} sessions of their own, ${rounds} rounds of writes without an error; the kernel's ${before.sessions.length} sessions are as before`;
}
