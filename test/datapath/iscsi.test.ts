/** LUNs of a real target as disks. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startTgtd, type Tgtd } from '../../native/test/tgtd.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { diskProcesses, Host, killDiskProcesses, useFolder } from './host.ts';

const folder = useFolder();
const target = 'iqn.2026-11.org.example:array';
const secret = 'only-an-example';
let array: Tgtd;
let lun: string;

beforeAll(async () => {
  array = await startTgtd();
  const open = await array.addTarget(target);
  lun = await array.addLun(open, { lun: 1, size: 16 * 1024 * 1024 });
  const closed = await array.addTarget(`${target}-chap`);
  await array.addLun(closed, { lun: 1, path: lun });
  await array.addChap(closed, 'host1', secret);
});

afterAll(async () => {
  await array.stop();
});

function newHost(): Host {
  const names = join(folder.path, 'initiatorname.iscsi');
  writeFileSync(names, 'InitiatorName=iqn.2026-11.org.example:host-1\n');
  process.env.GFS2_SR_INITIATOR_NAME_FILE = names;
  return new Host(join(folder.path, 'host'), 'iscsi');
}

function uriOf(name: string): string {
  return `iscsi://127.0.0.1:${array.port}/${name}/1`;
}

function lunReads(command: string): string {
  return execFileSync('qemu-io', ['-r', '-f', 'raw', '-c', command, lun], { encoding: 'utf8' });
}

/** Has the target drop the connections that it has. */
async function dropConnections(): Promise<void> {
  const sessions = await array.control('--op', 'show', '--mode', 'conn', '--tid', '1');
  const [, session, connection] = /Session: (\d+)\s+Connection: (\d+)/.exec(sessions) ?? [];
  if (session === undefined || connection === undefined) throw new Error(`no connection in: ${sessions}`);
  const args = ['--tid', '1', '--sid', session, '--cid', connection];
  await array.control('--op', 'delete', '--mode', 'conn', ...args);
}

it('a LUN is a disk, which goes on when its connection is lost', async () => {
  const host = newHost();
  const uri = uriOf(target);
  await host.call('Datapath.activate', { uri, domain: '5' });
  await dropConnections();
  const server = await host.socket(uri, '5');
  execFileSync('qemu-io', ['-f', 'raw', '-c', 'write -P 7 1M 64k', server]);
  await host.call('Datapath.deactivate', { uri, domain: '5' });
  await host.call('Datapath.detach', { uri, domain: '5' });
  expect(lunReads('read -P 7 1M 64k')).not.toContain('failed');
});

it('a LUN with a high number is a disk, and a target in other capitals is named as it is', async () => {
  const host = newHost();
  const open = await array.addTarget(`${target}-high`);
  await array.addLun(open, { lun: 300, path: lun });
  const uri = `iscsi://127.0.0.1:${array.port},1/${target}-high/300`;
  await host.call('Datapath.activate', { uri, domain: '5' });
  execFileSync('qemu-io', ['-f', 'raw', '-c', 'write -P 6 4M 64k', await host.socket(uri, '5')]);
  await host.call('Datapath.detach', { uri, domain: '5' });
  expect(lunReads('read -P 6 4M 64k')).not.toContain('failed');
  const refused = await host.failure('Datapath.attach', { uri: uri.replace('org', 'ORG'), domain: '5' });
  expect(refused.params).toEqual([
    'ImageMissing',
    expect.stringContaining(`Use iscsi://127.0.0.1:${array.port}/${target}-high/300`),
  ]);
});

it('a disk whose process was killed is named to whoever looks after the host', async () => {
  const host = newHost();
  const uri = uriOf(target);
  const seen = async (): Promise<string> =>
    (await gfs2Sr([], { GFS2_SR_RUN_DIR: host.run, GFS2_SR_STANDBY: 'no' })).stdout;
  await host.call('Datapath.activate', { uri, domain: '5' });
  expect(await seen()).not.toContain('has ended');
  await killDiskProcesses(folder.path);
  expect(await seen()).toContain(`The process of the running disk of ${uri} has ended`);
  await host.call('Datapath.deactivate', { uri, domain: '5' });
  expect(await seen()).not.toContain('has ended');
});

it('a LUN that runs is mirrored to an NBD server, unless other hosts may write to it', async () => {
  const host = newHost();
  const uri = uriOf(target);
  const image = join(folder.path, 'to.qcow2');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', image, '16M']);
  const other = new Host(host.run, 'qcow2+file');
  await other.call('Datapath.activate', { uri: `qcow2+file://${image}`, domain: '5' });
  const mirror = { domain: '5', remote: await other.socket(`qcow2+file://${image}`, '5') };

  const shared = `${uri}?sharable=true`;
  await host.call('Datapath.activate', { uri: shared, domain: '5' });
  const refused = await host.failure('Data.mirror', { uri: shared, ...mirror });
  expect(refused.params).toEqual(['CopyUnsupported', expect.stringContaining('sharable')]);
  await host.call('Datapath.deactivate', { uri: shared, domain: '5' });

  await host.call('Datapath.activate', { uri, domain: '5' });
  const server = await host.socket(uri, '5');
  execFileSync('qemu-io', ['-f', 'raw', '-c', 'write -P 8 2M 64k', server]);
  await host.untilOver(await host.call('Data.mirror', { uri, ...mirror }));
  execFileSync('qemu-io', ['-f', 'raw', '-c', 'write -P 9 3M 64k', server]);
  await host.call('Datapath.deactivate', { uri, domain: '5' });
  await other.call('Datapath.deactivate', { uri: `qcow2+file://${image}`, domain: '5' });
  const compared = execFileSync('qemu-img', ['compare', '-f', 'raw', '-F', 'qcow2', lun, image]);
  expect(compared.toString()).toContain('identical');
  expect(lunReads('read -P 9 3M 64k')).not.toContain('failed');
});

it('a target that asks for CHAP gets it from a file of root, and nobody else sees it', async () => {
  const host = newHost();
  const refused = await host.failure('Datapath.attach', { uri: uriOf(`${target}-chap`), domain: '5' });
  expect(refused.params).toEqual(['LoginFailed', expect.stringContaining('credentials=')]);
  const file = join(folder.path, 'credentials');
  writeFileSync(file, `username=host1\npassword=${secret}\n`, { mode: 0o600 });
  const uri = `${uriOf(`${target}-chap`)}?credentials=${file}`;
  await host.call('Datapath.activate_readonly', { uri, domain: '5' });
  const [pid] = diskProcesses(folder.path);
  expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).not.toContain(secret);
  const records = execFileSync('find', [host.run, '-type', 'f', '-exec', 'cat', '{}', '+'], {
    encoding: 'utf8',
  });
  expect(records).not.toContain(secret);
  await host.call('Datapath.detach', { uri, domain: '5' });
});
