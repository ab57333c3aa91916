/** Notes the state of a pool before the test, and restores it. */
import assert from 'node:assert/strict';
import { guestFolder, prefix, workFolder } from './names.ts';
import { Refusal } from './options.ts';
import type { Host, Pool } from './pool.ts';
import type { Stage } from './stage.ts';
import { disableHa, uncut } from './steps/faults.ts';
import { isInstalled } from './steps/install.ts';

/** While a host has this file, all of gfs2-iscsi-sr on it belongs to the test. */
const noted = `${workFolder}/before`;

/** One fact on each line. It fails if xapi does not answer. */
const describe = `for kind in vm snapshot template sr; do
  uuids=$(xe $kind-list --minimal)
  echo "$uuids" | tr , '\\n' | sed "s/^/$kind /"
done
rpm -qa
iptables-save | grep -e '^-A' || true
iscsiadm -m session 2> /dev/null | sed 's/\\[[0-9]*\\]//'
dmsetup ls | cut -f 1
find /etc /usr/lib/systemd /usr/lib/udev /usr/libexec /usr/sbin -name '*gfs2*'
find /etc/xapi.d /usr/libexec/xapi* -type d -not -name __pycache__
grep -rls gfs2 /etc/lvm/*.conf /etc/lvm/master /etc/multipath* /etc/sysconfig || true`;

const isNoted = async (host: Host): Promise<boolean> =>
  (await host.sh(`test -e ${noted} && echo yes || true`)) === 'yes';

/**
 * Changes nothing.
 *
 * @throws Refusal if the test would harm something of others.
 */
export async function requireIdle(pool: Pool): Promise<void> {
  const running = await pool.list('vm', 'name-label,power-state', { 'is-control-domain': 'false' });
  const other = running.find(
    (vm) => !vm['name-label']?.startsWith(prefix) && /running|paused/.test(vm['power-state'] ?? ''),
  );
  if (other !== undefined)
    throw new Refusal(`The VM "${other['name-label']}" runs, and the test reboots hosts. Shut down all VMs.`);
  const srs = await pool.list('sr', 'name-label', { type: 'gfs2' });
  const used = srs.find((sr) => !sr['name-label']?.startsWith(prefix));
  if (used !== undefined)
    throw new Refusal(`The pool has the gfs2 SR "${used['name-label']}". Use another pool.`);
  for (const host of pool.hosts) {
    if (await isNoted(host)) continue;
    if (await isInstalled(host))
      throw new Refusal(`${host.name} has gfs2-iscsi-sr, and the test installs it. Remove it first.`);
    if ((await pool.uuids('pool', { 'ha-enabled': 'true' })).length > 0)
      throw new Refusal('High availability is on. Run: xe pool-ha-disable');
  }
}

/** Keeps the notes of an earlier run that has not cleaned up. */
export async function noteState(pool: Pool): Promise<void> {
  await pool.onAll(async (host) => {
    if (await isNoted(host)) return;
    await host.sh(`mkdir -p ${workFolder}; (${describe}) > ${noted}.new; mv ${noted}.new ${noted}; sync`);
  });
}

/** Removes the guests, the SRs, the cluster and the package. Fails if the pool then differs from the notes. */
export async function cleanUp(stage: Stage): Promise<void> {
  const { pool } = stage;
  await pool.onAll(uncut);
  await disableHa(stage);
  await stage.removeGuests();
  await stage.removeSrs();
  if ((await pool.onAll(isInstalled)).every(Boolean)) await pool.entry.run(['gfs2-sr', 'pool', 'disable']);
  await pool.onAll(async (host) => {
    if (await isInstalled(host)) await host.run(['rpm', '-e', 'gfs2-iscsi-sr']);
  });
  // The product keeps the numbers of hosts for a later cluster.
  const [{ uuid = '', 'other-config': config = '' } = {}] = await pool.list('pool', 'uuid,other-config');
  for (const [key] of config.matchAll(/gfs2:node:\d+/g))
    await pool.xe('pool-param-remove', { uuid, 'param-name': 'other-config', 'param-key': key });
  const differences = await pool.onAll(async (host) => {
    const before = new Set((await host.run(['cat', noted])).split('\n'));
    const after = new Set((await host.sh(describe)).split('\n'));
    const wwid = await host.sh('grep -sF "/$1/" /etc/multipath/wwids || true', stage.options.lun);
    await host.run(['rm', '-rf', guestFolder, workFolder]);
    return [
      ...(wwid === '' ? [] : [`${host.name} lists the LUN in /etc/multipath/wwids`]),
      ...[...after.difference(before)].map((line) => `${host.name} has ${line}`),
      ...[...before.difference(after)].map((line) => `${host.name} lacks ${line}`),
    ];
  });
  assert.ok(differences.flat().length === 0, differences.flat().join('; '));
}
