/** A night of backups, on a host with many running disks. */
import assert from 'node:assert/strict';
import { gunzipSync } from 'node:zlib';
import { eventually } from '../../../vagrant/scenarios/support/eventually.ts';
import { Guest } from '../guest.ts';
import { prefix, workFolder } from '../names.ts';
import { type Pool, within } from '../pool.ts';
import type { Stage } from '../stage.ts';
import type { Step } from '../step.ts';

/** The unit of xapi's changed blocks. */
const blockSize = 64 << 10;

/** Runs a step on the coordinator, because xapi exports and imports disks there. The crowd must not notice it. */
function besideCrowd(work: (stage: Stage, guest: Guest) => Promise<unknown>): Step['run'] {
  return async (stage) => {
    const host = await stage.pool.coordinator();
    const guest = await stage.guest();
    await guest.moveTo(host);
    const crowd = await stage.crowd(host);
    const run = crowd.reduce(
      (inner, other) => () => other.undisturbed(inner),
      () => work(stage, guest),
    );
    return await run();
  };
}

async function exportDisk(pool: Pool, vdi: string): Promise<Buffer> {
  const script = `xe vdi-export uuid="$1" format=raw filename="$2" >&2; gzip -1 < "$2" | base64; rm "$2"`;
  return gunzipSync(Buffer.from(await pool.entry.sh(script, vdi, `${workFolder}/${vdi}`), 'base64'));
}

/** Reverts a guest to a live snapshot. It must find the writes until the snapshot, and no later one. */
export async function snapshotAndRevert({ pool }: Stage, guest: Guest): Promise<void> {
  const { host } = await guest.running();
  const before = await guest.check();
  const snapshot = await guest.undisturbed(() =>
    guest.xe('vm-snapshot', { 'new-name-label': `${prefix} snapshot` }),
  );
  const after = await guest.check();
  await guest.shutDown();
  await pool.xe('snapshot-revert', { 'snapshot-uuid': snapshot });
  guest.counts = new Map([['xvda', before]]);
  const { found } = await guest.start(host);
  assert.ok(
    found <= after.written,
    `The disk has ${found} writes; the snapshot had ${after.written} at most.`,
  );
  await pool.xe('snapshot-uninstall', { uuid: snapshot }, '--force');
}

async function coalesce(stage: Stage, guest: Guest): Promise<string> {
  const { pool } = stage;
  const [sr, { host }, { vdi }] = [await stage.sr(), await guest.running(), await guest.disk()];
  const garbage = async (): Promise<{ longestChain: number }> =>
    JSON.parse(await host.run(['gfs2-sr', 'gc', 'status', sr, '--json'])).srs[0];
  const taken: string[] = [];
  for (let count = 0; count < 3; count++)
    taken.push(await guest.undisturbed(() => pool.xe('vdi-snapshot', { uuid: vdi })));
  const before = await garbage();
  assert.ok(before.longestChain > taken.length, 'The snapshots have not made the chain longer.');
  return await guest.undisturbed(async () => {
    for (const uuid of taken) await pool.xe('vdi-destroy', { uuid });
    return await eventually(
      'the images are coalesced, with nothing typed',
      { within, every: 10 },
      async () => {
        // A running disk keeps its leaf and one parent. The guest fills each new leaf, so there is always more to merge.
        const { longestChain } = await garbage();
        assert.ok(longestChain <= 2, `a chain has ${longestChain} images`);
        return `from ${before.longestChain} images to ${longestChain}`;
      },
    );
  });
}

async function backUp({ pool }: Stage, guest: Guest): Promise<string> {
  const { vdi } = await guest.disk();
  await pool.xe('vdi-enable-cbt', { uuid: vdi });
  const first = await guest.undisturbed(() => pool.xe('vdi-snapshot', { uuid: vdi }));
  const second = await guest.undisturbed(() => pool.xe('vdi-snapshot', { uuid: vdi }));
  const backup = await exportDisk(pool, first);
  await pool.xe('vdi-data-destroy', { uuid: first });
  const answer = await pool.xe('vdi-list-changed-blocks', { 'vdi-from-uuid': first, 'vdi-to-uuid': second });
  const bitmap = Buffer.from(answer, 'base64');
  const disk = await exportDisk(pool, second);
  assert.ok(!backup.equals(disk), 'Both snapshots have the same data.');
  const blocks = Array.from({ length: disk.length / blockSize }, (_, block) => block);
  const changed = blocks.filter((block) => ((bitmap[block >> 3] ?? 0) & (0x80 >> (block & 7))) !== 0);
  for (const block of changed)
    disk.copy(backup, block * blockSize, block * blockSize, (block + 1) * blockSize);
  assert.ok(backup.equals(disk), 'The first backup and the changed blocks do not give the second snapshot.');
  assert.ok(changed.length < blocks.length, 'All blocks count as changed.');
  for (const uuid of [first, second]) await pool.xe('vdi-destroy', { uuid });
  await pool.xe('vdi-disable-cbt', { uuid: vdi });
  return `${changed.length} of ${blocks.length} blocks`;
}

async function exportAndImport(stage: Stage, guest: Guest): Promise<void> {
  const { pool } = stage;
  const filename = `${workFolder}/guest.xva`;
  const before = await guest.check();
  const snapshot = await guest.xe('vm-snapshot', { 'new-name-label': `${prefix} copy` });
  await pool.entry.run(['rm', '-f', filename]);
  await guest.undisturbed(() =>
    pool.xe('snapshot-export-to-template', { 'snapshot-uuid': snapshot, filename }),
  );
  await pool.xe('snapshot-uninstall', { uuid: snapshot }, '--force');
  const copy = new Guest(pool, await pool.xe('vm-import', { filename, 'sr-uuid': await stage.sr() }));
  await copy.xe('template-param-set', { 'is-a-template': 'false' });
  copy.counts = new Map([['xvda', before]]);
  await copy.start();
  await copy.remove();
}

export const snapshots: readonly Step[] = [
  {
    name: 'crowd',
    title: 'many disks run on one host, also during the next four steps',
    run: besideCrowd(async ({ options }) => `${options.disks} disks`),
  },
  {
    name: 'revert',
    title: 'a revert finds the data of a live snapshot',
    run: besideCrowd(snapshotAndRevert),
  },
  {
    name: 'coalesce',
    title: 'destroyed snapshots are coalesced under the guest',
    run: besideCrowd(coalesce),
  },
  {
    name: 'backup',
    title: 'a full backup and the changed blocks give the next snapshot',
    run: besideCrowd(backUp),
  },
  { name: 'export', title: 'an exported and imported guest has its data', run: besideCrowd(exportAndImport) },
  {
    name: 'crowd-end',
    title: 'the many disks stop, and are destroyed',
    run: (stage) => stage.removeGuests('crowd'),
  },
];
