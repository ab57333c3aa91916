/** One host grows or limits a disk that runs on another one. Only xapi is fake. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { runningFaultPoints } from '../../volume/trees/fault-points.ts';
import { Host } from '../datapath/host.ts';
import { Refusal, serveFakePool } from '../pool/fake-pool.ts';
import { gfs2Sr } from '../support/command-line.ts';
import { checkConsistent } from '../support/consistency.ts';
import { singleProcess } from '../support/installation.ts';
import { long } from '../support/long.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { runProcess } from '../support/xapi.ts';

const [size, grown] = [4n << 20n, 8n << 20n];
const uuid = '6f0c2d5e-6a5c-4d39-93b9-0d3f3a0f5e11';

let opened: AsyncDisposableStack;
beforeEach(() => {
  opened = new AsyncDisposableStack();
});
afterEach(() => opened.disposeAsync());

/** Runs `gfs2-sr-host` as xapi does (xapi_plugins.ml of xen-api). */
async function runPlugin(call: string, args: object, environment: Record<string, string>): Promise<string> {
  const members = Object.entries(args).map(
    ([name, value]) => `<member><name>${name}</name><value>${value}</value></member>`,
  );
  const request = `<methodCall><methodName>${call}</methodName><params><param><value>OpaqueRef:session</value></param><param><value><struct>${members.join('')}</struct></value></param></params></methodCall>`;
  const [command, ...words] = singleProcess('gfs2-sr-host', 'gfs2-sr-host', request);
  const { exitCode, stdout } = await runProcess(command, words, '', environment);
  if (exitCode !== 0) throw new Refusal('XENAPI_PLUGIN_FAILURE', 'non-zero exit');
  const value = /<name>Value<\/name><value>(.*?)<\/value>/.exec(stdout)?.[1];
  if (value === undefined) throw new Error(stdout);
  return value;
}

/** Starts a disk on a member of a pool. `resize` calls the coordinator. */
async function startDisk(format: string, sharable = false) {
  const member = opened.use(new VolumeHost());
  const coordinator = opened.use(new VolumeHost(member));
  const sr = await member.makeSr({ 'image-format': format });
  await coordinator.attachSr();
  const { key, uri } = await member.makeVolume(size, sharable);
  const environment = { ...member.environment, GFS2_SR_INVENTORY_FILE: join(member.folder, 'inventory') };
  writeFileSync(environment.GFS2_SR_INVENTORY_FILE, `INSTALLATION_UUID='${uuid}'\n`);
  const disks = new Host(environment.GFS2_SR_RUN_DIR, `${format}+file`);
  const disk = { uri: uri[0] ?? '', domain: '1' };
  const { implementations } = await disks.call('Datapath.attach', disk);
  const [device = ''] = implementations.flatMap(([kind, where]) =>
    kind === 'Nbd' ? where.uri : kind === 'BlockDevice' ? where.path : [],
  );
  opened.defer(async () => {
    await disks.call('Datapath.deactivate', disk);
    await member.makeVolume();
    checkConsistent(member);
  });
  await disks.call('Datapath.activate', disk, { environment });
  const faults: string[] = [];
  const host = {
    name: 'host2',
    uuid,
    addresses: {},
    plugin: (call: string, args: object) =>
      runPlugin(call, args, { ...environment, GFS2_SR_FAULT: faults.shift() ?? '' }),
  };
  const socket = join(member.folder, 'xapi');
  opened.use(await serveFakePool(socket, [host]));
  // In another pid namespace, /proc does not show the holder of a lock, as on another host.
  const elsewhere = ['env', `GFS2_SR_XAPI_SOCKET=${socket}`, 'unshare', '--pid', '--fork', '--mount-proc'];
  return {
    host,
    faults,
    resize: () => coordinator.call('Volume.resize', { sr, key, new_size: grown }, elsewhere),
    limit: () => gfs2Sr(['volume', 'limit', key, '--requests', '50'], coordinator.environment, elsewhere),
    limitsInTop: async () =>
      JSON.parse((await gfs2Sr(['top', '--json'], environment)).stdout)[0].disks[0].limits,
    /** The sizes that the guest and xapi see. */
    async sizes() {
      const info = execFileSync('qemu-img', ['info', '--output=json', '-f', 'raw', device], {
        encoding: 'utf8',
        timeout: 30_000,
      });
      const { virtual_size } = await coordinator.call('Volume.stat', { sr, key });
      return [BigInt(JSON.parse(info)['virtual-size']), virtual_size];
    },
  };
}

it.each(['qcow2', 'raw'])('a disk in %s grows on its own host', async (format) => {
  const { resize, sizes } = await startDisk(format);
  await resize();
  expect(await sizes()).toEqual([grown, grown]);
});

it.for([
  ...runningFaultPoints['live-resize']
    .filter((fault) => fault !== 'live-resize.connected')
    .map((fault) => ['qcow2', fault] as const),
  ...['intent', 'resized', 'grown'].map((step) => ['raw', `live-resize.${step}`] as const),
])('a disk in %s grows although its host kills the program after %s', long, async ([format, fault]) => {
  const { resize, sizes, faults } = await startDisk(format);
  faults.push(fault, 'none');
  await resize();
  expect(faults).toEqual([]);
  expect(await sizes()).toEqual([grown, grown]);
});

it('a disk gets its limits on its own host, or the command fails', async () => {
  const { host, limit, limitsInTop } = await startDisk('qcow2');
  const { plugin } = host;
  host.plugin = () => Promise.reject(new Refusal('HOST_OFFLINE'));
  expect(await limit()).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(/not\s+confirmed/) });
  host.plugin = plugin;
  expect(await limit()).toMatchObject({ exitCode: 0 });
  expect(await limitsInTop()).toEqual({ requests: 50, bytes: null });
});

it('fails unless the other host has grown the disk', async () => {
  const { host, resize, sizes } = await startDisk('raw', true);
  await expect(resize()).rejects.toMatchObject({ params: ['SharableVolume', expect.any(String)] });
  host.plugin = () => Promise.reject(new Refusal('HOST_OFFLINE'));
  await expect(resize()).rejects.toThrow('host2: the host does not answer');
  host.plugin = async () => '{}';
  await expect(resize()).rejects.toThrow(`still has ${size} bytes`);
  expect(await sizes()).toEqual([size, size]);
});
