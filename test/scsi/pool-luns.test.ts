/** Our SRs and those of sm keep off each other's LUNs. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { gfs2Sr } from '../support/command-line.ts';
import { type FakeSr, serveFakeXenApi } from '../support/fake-xenapi.ts';
import { VolumeHost } from '../support/volume-host.ts';
import { DiskHost } from './disk-host.ts';

type Keys = Record<string, string>;
type Described = Partial<FakeSr> & { readonly type: string; readonly config?: Keys };

/** Serves a pool with some SRs. Each has a PBD if it has a device-config. */
async function servePool(socket: string, described: readonly Described[]) {
  const srs = described.map((sr) => ({ uuid: crypto.randomUUID(), name_label: 'old', sm_config: {}, ...sr }));
  const pbds = srs.flatMap(({ uuid, config }) =>
    config === undefined ? [] : [[`pbd-${uuid}`, { SR: `OpaqueRef:${uuid}`, device_config: config }]],
  );
  const records = Object.fromEntries(srs.map((sr) => [`OpaqueRef:${sr.uuid}`, sr]));
  return { srs, ...(await serveFakeXenApi(socket, new Map(), new Map(), Object.fromEntries(pbds), records)) };
}

const users: readonly ((id: string) => Described)[] = [
  (id) => ({ type: 'lvmoiscsi', config: { target: '192.0.2.1', SCSIid: id } }),
  (id) => ({ type: 'lvmohba', sm_config: { devserial: `scsi-3600aa,scsi-${id}` } }),
  (id) => ({ type: 'ext', config: { device: `/dev/sdb,/dev/disk/by-id/scsi-${id}-part3` } }),
  (id) => ({ type: 'lvm', config: { device: `/dev/disk/by-scsid/${id}/sdc` } }),
  (id) => ({ type: 'hba', disks: [{ managed: true, sm_config: { SCSIid: id } }] }),
  (id) => ({ type: 'gfs2', config: { provider: 'hba', ScsiId: `naa.${id.slice(1).toUpperCase()}` } }),
];

it('takes no LUN of an SR of the pool, even with force', async () => {
  using host = new DiskHost();
  const idOf = (index: number): string => `3600a098038303053453f463045727a3${index}`;
  await using pool = await servePool(
    host.xapiSocket,
    users.map((user, index) => user(idOf(index))),
  );
  for (const [index, { uuid }] of pool.srs.entries()) {
    const { params } = await host.failedCreate(crypto.randomUUID(), { ScsiId: idOf(index), force: 'true' });
    expect(params.join(' ')).toContain(`xe sr-forget uuid=${uuid}`);
  }
});

it('offers only the LUNs that no SR of the pool uses', async () => {
  using host = new DiskHost();
  const [used, free] = [host.addLun().scsiId, host.addLun().scsiId];
  await using _pool = await servePool(host.xapiSocket, [
    { type: 'lvmohba', config: { SCSIid: used } },
    { type: 'hba', disks: [{ managed: false, sm_config: { SCSIid: free } }] },
  ]);
  expect(await host.probe()).toMatchObject([
    {
      complete: false,
      extra_info: { problem: expect.stringContaining('the lvmohba SR "old" of this pool') },
    },
    { complete: true },
  ]);
});

it('does not take the PBDs of the new SR for another user', async () => {
  using host = new DiskHost();
  const config = { ScsiId: host.addLun().scsiId };
  const uuid = crypto.randomUUID();
  await using _pool = await servePool(host.xapiSocket, [{ type: 'gfs2', uuid, config }]);
  // The call gets as far as the cluster, which this host lacks.
  expect((await host.failedCreate(uuid, config)).params.join(' ')).toMatch(/corosync|cluster/);
});

it('takes no LUN for unused while xapi is stopped', async () => {
  using host = new DiskHost();
  const config = { ScsiId: host.addLun().scsiId, force: 'true' };
  writeFileSync(host.xapiSocket, '');
  const silence = 'xapi does not tell whether an SR of this pool uses the LUN';
  expect((await host.failedCreate(crypto.randomUUID(), config)).params.join(' ')).toContain(silence);
  expect((await host.probe())[0]?.extra_info.warnings).toContain(silence);
});

it.each(['an attach', 'an upgrade'])('tells sm the LUN of each of our SRs at %s', async (occasion) => {
  using host = new VolumeHost();
  const socket = join(host.folder, 'xapi');
  Object.assign(host.environment, { GFS2_SR_XAPI_SOCKET: socket });
  const id = '3600a098038303053453f463045727a31';
  const config = { provider: 'path', path: host.path };
  await using pool = await servePool(socket, [
    { type: 'gfs2', uuid: host.uuid, config },
    { type: 'gfs2', config: { provider: 'iscsi', ScsiId: `naa.${id.slice(1)}` } },
    { type: 'gfs2', config: { provider: 'hba', ScsiId: id }, sm_config: { SCSIid: '3600aa', own: 'x' } },
    { type: 'lvmohba', config: { SCSIid: id } },
  ]);
  if (occasion === 'an upgrade') {
    expect(await gfs2Sr(['sr', 'announce'], host.environment)).toMatchObject({ exitCode: 0 });
  } else {
    const sr = { uuid: host.uuid, configuration: config, name: 'new', description: '' };
    await host.call('SR.attach', { configuration: await host.call('SR.create', sr) });
  }
  expect(pool.srs.map((sr) => sr.sm_config)).toEqual([
    { SCSIid: 'none' },
    { SCSIid: id },
    { SCSIid: id, own: 'x' },
    {},
  ]);
});
