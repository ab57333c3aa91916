/**
 * iSCSI sessions that no plugin has made, also after a host has started again. To a plugin they are a transport like Fibre Channel: the
 * disks are there.
 */
import { portals, targets } from '../../lab/target.ts';
import type { Host } from './host.ts';

const name = 'lab-sessions';
const iqn = targets.pool;
const addresses = portals.pool.map(({ address, port, group }) => `${address}:${port},${group}`);
/** Seconds for the logins, and for udev to handle every LUN on every path. */
const loginSeconds = 300;

const script = `#!/bin/bash
set -eu
for portal in ${addresses.join(' ')}; do
  iscsiadm -m node -T ${iqn} -p "$portal" -o new || :
done
until [ "$(grep -lx LOGGED_IN /sys/class/iscsi_session/session*/state 2>/dev/null | wc -l)" -ge ${addresses.length} ]; do
  iscsiadm -m node -T ${iqn} --login || sleep 2
done
udevadm settle
`;

const unit = `[Unit]
Wants=iscsid.service multipathd.service
After=iscsid.service multipathd.service

[Service]
Type=oneshot
RemainAfterExit=yes
TimeoutStartSec=${loginSeconds}
ExecStart=/usr/local/sbin/${name}

[Install]
WantedBy=multi-user.target
`;

/** Logs hosts in to all portals of the target without CHAP, with multipathd. */
export async function logInOutside(hosts: readonly Host[]): Promise<void> {
  await Promise.all(
    hosts.map(async (host) => {
      await put(host, `/usr/local/sbin/${name}`, script);
      await put(host, `/etc/systemd/system/${name}.service`, unit);
      await host.sh('chmod 0755 "$1"; systemctl daemon-reload; systemctl enable --quiet "$2"', [
        `/usr/local/sbin/${name}`,
        `${name}.service`,
      ]);
      await host.exec(['systemctl', 'start', `${name}.service`], { timeout: loginSeconds * 1000 });
    }),
  );
}

/** Logs them out, and leaves nothing of {@link logInOutside}. No SR must be attached. */
export async function logOutOutside(hosts: readonly Host[]): Promise<void> {
  const lines = [
    'systemctl disable --quiet --now "$1" || true',
    'rm -f "/usr/local/sbin/$1" "/etc/systemd/system/$1.service"; systemctl daemon-reload',
    'multipath -F || true',
    'systemctl stop multipathd.socket multipathd.service',
    'iscsiadm -m node -T "$2" --logout || true',
    'iscsiadm -m node -T "$2" -o delete || true',
  ];
  await Promise.all(hosts.map((host) => host.sh(lines.join('\n'), [name, iqn], { timeout: 120_000 })));
}

async function put(host: Host, path: string, content: string): Promise<void> {
  await host.exec(['sh', '-c', 'cat >"$1"', 'sh', path], { input: content });
}
