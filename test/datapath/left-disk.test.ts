/**
 * xapi does not repeat a deactivate that failed, or died, when it shuts a VM down, and does not call it while the storage cannot be
 * read: the disk is free for the next all the same.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { collectGarbage, startCollector } from '../gc/collector.ts';
import { fill } from '../support/disk.ts';
import { serveFakeXenApi } from '../support/fake-xenapi.ts';
import { Guest } from '../support/guest.ts';
import { long } from '../support/long.ts';
import { pendingTask } from '../support/tasks.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { diskProcesses, Host } from './host.ts';

/** A disk whose guest has written, and whose deactivate was killed. */
async function leaveDisk(volumes: VolumeHost): Promise<{ readonly disks: Host; readonly uri: string }> {
  const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  const uri = (await volumes.makeVolume()).uri[0] ?? '';
  await disks.call('Datapath.activate', { uri, domain: '5' });
  const guest = new Guest(await disks.socket(uri));
  await guest.write(7, 0);
  await guest.leave();
  const environment = { GFS2_SR_FAULT: 'deactivate.disconnected' };
  const ended = await disks.start('Datapath.deactivate', { uri, domain: '5' }, { environment });
  expect(ended.signal).toBe('SIGKILL');
  expect(diskProcesses(volumes.folder)).toHaveLength(1);
  return { disks, uri };
}

it('the next domain gets it, as it was left', async () => {
  using volumes = new VolumeHost();
  await volumes.makeSr();
  const { disks, uri } = await leaveDisk(volumes);
  await disks.call('Datapath.activate', { uri, domain: '6' });
  const guest = new Guest(await disks.socket(uri));
  await guest.expect(7, 0);
  await guest.leave();
  await disks.call('Datapath.deactivate', { uri, domain: '6' });
});

it('garbage collection ends it, so that other hosts get it', async () => {
  using volumes = new VolumeHost();
  await volumes.makeSr();
  await leaveDisk(volumes);
  await collectGarbage(volumes);
  expect(diskProcesses(volumes.folder)).toEqual([]);
});

it('garbage collection ends it also while a merge takes long', long, async () => {
  using volumes = new VolumeHost();
  const sr = await volumes.makeSr();
  const { key } = await volumes.makeVolume(32n << 20n);
  for (const byte of [1, 2]) {
    fill(await volumes.call('Volume.stat', { sr, key }), byte, 0, 16 << 20);
    const snapshot = await volumes.call('Volume.snapshot', { sr, key });
    if (byte === 1) await volumes.call('Volume.destroy', { sr, key: snapshot.key });
  }
  const collector = startCollector(volumes, '--rate', '1');
  const ended = once(collector, 'exit');
  await pendingTask(volumes);
  await leaveDisk(volumes);
  while (diskProcesses(volumes.folder).length > 0 && collector.exitCode === null) await setTimeout(100);
  expect([diskProcesses(volumes.folder), collector.exitCode]).toEqual([[], null]);
  collector.kill();
  await ended;
});

/** Programs that answer as Xen's do, for a host without it. */
function fakeXenstore(volumes: VolumeHost, domains: readonly number[]): { readonly PATH: string } {
  const commands = join(volumes.folder, 'fake-xen');
  mkdirSync(commands, { recursive: true });
  const list = `#!/bin/sh\n[ "$*" = /local/domain ] && printf '%s\\n' ${domains.join(' ')}\n`;
  writeFileSync(join(commands, 'xenstore-list'), list, { mode: 0o755 });
  return { PATH: `${commands}:${process.env.PATH}` };
}

it('the next domain gets the disk of a guest that is gone, and not that of one that runs', async () => {
  using volumes = new VolumeHost();
  await volumes.makeSr();
  const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  const uri = (await volumes.makeVolume()).uri[0] ?? '';
  await disks.call('Datapath.activate', { uri, domain: '5' });
  const next = { uri, domain: '6' };

  const refused = await disks.failure('Datapath.activate', next, {
    environment: fakeXenstore(volumes, [0, 5, 6]),
  });
  expect(refused.params).toEqual(['VolumeInUse', expect.stringContaining('for domain 5')]);
  // xenstored does not answer.
  const unknown = await disks.failure('Datapath.activate', next, { environment: fakeXenstore(volumes, []) });
  expect(unknown.params[0]).toBe('VolumeInUse');
  await disks.call('Datapath.activate', next, { environment: fakeXenstore(volumes, [0, 6]) });
  await disks.call('Datapath.deactivate', next);
});

it('the next domain gets a disk that xapi had in dom0, and has forgotten there', async () => {
  using volumes = new VolumeHost();
  await volumes.makeSr();
  const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  const { key, uri: uris } = await volumes.makeVolume();
  const uri = uris[0] ?? '';
  await disks.call('Datapath.activate', { uri, domain: 'u0_vbd_0_xvda' });
  const next = { uri, domain: '6' };
  const environment = { GFS2_SR_XAPI_SOCKET: join(volumes.folder, 'xapi') };

  const unknown = await disks.failure('Datapath.activate', next, { environment });
  expect(unknown.params[0]).toBe('VolumeInUse');
  const known = new Map<string, boolean>();
  await using _xapi = await serveFakeXenApi(environment.GFS2_SR_XAPI_SOCKET, new Map(), known);
  const unheardOf = await disks.failure('Datapath.activate', next, { environment });
  expect(unheardOf.params[0]).toBe('VolumeInUse');
  known.set(key, true);
  const refused = await disks.failure('Datapath.activate', next, { environment });
  expect(refused.params).toEqual(['VolumeInUse', expect.stringContaining('for the control domain')]);
  known.set(key, false);
  await disks.call('Datapath.activate', next, { environment });
  await disks.call('Datapath.deactivate', next);
});

/** A process that is named as the daemon is that starts VMs. */
async function startFakeXenopsd(volumes: VolumeHost): Promise<{ stop(): Promise<void> }> {
  const program = join(volumes.folder, 'xenopsd-fake');
  copyFileSync('/bin/sleep', program);
  chmodSync(program, 0o755);
  const daemon = spawn(program, ['600']);
  await once(daemon, 'spawn');
  volumes.defer(() => daemon.kill());
  return {
    async stop() {
      daemon.kill('SIGKILL');
      await once(daemon, 'exit');
    },
  };
}

it('the next domain gets a disk that xenopsd had for itself when it was killed', async () => {
  using volumes = new VolumeHost();
  await volumes.makeSr();
  const disks = new Host(volumes.environment.GFS2_SR_RUN_DIR, 'qcow2+file');
  const uri = (await volumes.makeVolume()).uri[0] ?? '';
  const next = { uri, domain: '6' };
  const xenopsd = await startFakeXenopsd(volumes);
  await disks.call('Datapath.activate', { uri, domain: 'u0_xenopsd_task_7' });

  const refused = await disks.failure('Datapath.activate', next);
  expect(refused.params).toEqual(['VolumeInUse', expect.stringContaining('for the control domain')]);
  await xenopsd.stop();
  const unknown = await disks.failure('Datapath.activate', next);
  expect(unknown.params[0]).toBe('VolumeInUse');
  await startFakeXenopsd(volumes);
  await disks.call('Datapath.activate', next);
  await disks.call('Datapath.deactivate', next);
});

it('a disk is let go where nothing can be noted any more', async () => {
  using volumes = new VolumeHost();
  const run = volumes.environment.GFS2_SR_RUN_DIR;
  mkdirSync(run, { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1M', 'tmpfs', run]);
  volumes.defer(() => execFileSync('umount', ['--lazy', run]));
  await volumes.makeSr();
  const disks = new Host(run, 'qcow2+file');
  const disk = { uri: (await volumes.makeVolume()).uri[0] ?? '', domain: '5' };
  await disks.call('Datapath.activate', disk);
  execFileSync('sh', ['-c', 'cat /dev/zero >"$0" 2>/dev/null || true', join(run, 'rest')]);
  await disks.call('Datapath.deactivate', disk);
  expect(diskProcesses(volumes.folder)).toEqual([]);
});
