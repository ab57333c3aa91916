/** Which paused disks get their requests through, with a fake sysfs and a fake xenstore. The lab's scenario nightly has the real ones. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { WrittenDisk } from '../../datapath/free-space/written-disks.ts';

const folder = mkdtempSync(join(tmpdir(), 'closing-'));
afterAll(() => rmSync(folder, { recursive: true }));
process.env.GFS2_SR_SYS_DIR = join(folder, 'sys');
process.env.PATH = `${join(folder, 'bin')}:${process.env.PATH}`;
const { listClosing } = await import('../../datapath/free-space/closing.ts');

function put(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), `${text}\n`, { mode: 0o755 });
}

/** @param online undefined if the toolstack has removed the key. */
function disk(
  number: number,
  waiting: number,
  backEnd?: { readonly online: string | undefined },
): WrittenDisk {
  put(`sys/class/block/nbd${number}/inflight`, `       0 ${waiting}`);
  put(`sys/class/block/nbd${number}/dev`, `43:${number}`);
  if (backEnd) put(`sys/bus/xen-backend/devices/vbd-${number}-51712/physical_device`, `2b:${number}`);
  if (backEnd?.online) put(`xenstore/local/domain/0/backend/vbd/${number}/51712/online`, backEnd.online);
  return { guestDevice: `nbd${number}` } as WrittenDisk;
}

it('only disks whose back ends close, and none while xenstore does not answer', async () => {
  const disks = [
    disk(1, 3, { online: '1' }),
    disk(2, 3, { online: undefined }),
    disk(3, 3, { online: '1' }),
    disk(4, 3, { online: '0' }),
    disk(5, 0, { online: '0' }),
    disk(6, 3),
  ];
  const missing = `{ echo "xenstore-read: couldn't read path $key" >&2; exit 1; }`;
  put(
    'bin/xenstore-read',
    `#!/bin/sh\nfor key; do cat "${folder}/xenstore$key" 2>/dev/null || ${missing}; done`,
  );
  expect((await listClosing(disks)).map(({ guestDevice }) => guestDevice)).toEqual(['nbd2', 'nbd4']);
  put('bin/xenstore-read', '#!/bin/sh\necho "xenstore-read: xs_open: Connection refused" >&2; exit 1');
  expect(await listClosing(disks)).toEqual([]);
});
