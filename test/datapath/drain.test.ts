/** The end of a guest's requests, with a fake Xen and fake disks. The step stalled-storage of make pool-test has real ones. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { GuestDisk } from '../../datapath/running/drain.ts';
import { VolumeHost } from '../support/volume-host.ts';

const host = new VolumeHost();
afterAll(() => host[Symbol.dispose]());
const [vm, otherVm] = [crypto.randomUUID(), crypto.randomUUID()];
const paused = join(host.folder, 'paused');

function put(path: string, text: string): void {
  mkdirSync(dirname(join(host.folder, path)), { recursive: true });
  writeFileSync(join(host.folder, path), `${text}\n`, { mode: 0o755 });
}
put('xenstore/local/domain/5/vm', `/vm/${vm}`);
put('xenstore/local/domain/6/vm', `/vm/${otherVm}`);
put('bin/xl', `#!/bin/sh\necho "$@" >> ${paused}`);
put(
  'bin/xenstore-read',
  `#!/bin/sh\nfor key; do cat "${host.folder}/xenstore$key" 2>/dev/null || { echo "couldn't read path" >&2; exit 1; }; done`,
);
process.env.PATH = `${host.folder}/bin:${process.env.PATH}`;
const { drainVm } = await import('../../datapath/running/drain.ts');

/** A disk whose requests end after some calls of one of its functions. */
function fakeDisk(
  domain: string,
  endsBy: 'letPass' | 'failRequests',
): GuestDisk & { readonly calls: string[] } {
  const calls: string[] = [];
  return {
    ...{ domain, calls, path: domain },
    hasRequests: () => calls.filter((call) => call === endsBy).length < 2,
    liftLimits: () => void calls.push('liftLimits'),
    letPass: async () => void calls.push(existsSync(paused) ? 'letPass' : 'before the pause'),
    failRequests: () => void calls.push('failRequests'),
  };
}

it('pauses the VM, lets its requests pass, and leaves other VMs alone', async () => {
  const [gone, other, own] = [fakeDisk('4', 'letPass'), fakeDisk('6', 'letPass'), fakeDisk('5', 'letPass')];
  await drainVm(vm, 200_000, [gone, other, own]);
  expect([gone.calls, other.calls, own.calls]).toEqual([[], [], ['liftLimits', 'letPass', 'letPass']]);
  expect(readFileSync(paused, 'utf8')).toBe('pause 5\n');
});

it('fails the requests that the storage does not answer', async () => {
  const disk = fakeDisk('5', 'failRequests');
  await drainVm(vm, 100, [disk]);
  expect(disk.hasRequests()).toBe(false);
});

it('ends the requests also if they cannot pass because of an error', async () => {
  const disk = { ...fakeDisk('5', 'failRequests'), letPass: () => Promise.reject(new Error('EMFILE')) };
  await drainVm(vm, 500, [disk]);
  expect(disk.hasRequests()).toBe(false);
});

it('does not take a silent xenstore for a VM without disks', async () => {
  put('bin/xenstore-read', '#!/bin/sh\necho "xs_open: Connection refused" >&2; exit 1');
  await expect(drainVm(vm, 100, [fakeDisk('5', 'letPass')])).rejects.toThrow('xenstore does not answer');
});
