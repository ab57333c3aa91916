/** Settings of systemd for the cluster: the order at shutdown, and protection against accidental stops. */

/** A file below `/etc/systemd/system`. */
export interface UnitFile {
  readonly path: string;
  readonly content: string;
}

const library = '/usr/libexec/gfs2-iscsi-sr/kill_only_when_sure.so';
const head = '# Written by gfs2-sr cluster set-up.';

/**
 * At shutdown, systemd would stop dlm and unmount at the same time, and an unmount without dlm never ends. systemd orders every
 * mount of a gfs2 after this target by itself (mount_add_default_dependencies in systemd's src/core/mount.c, the same in 219
 * and 252). So these services are ordered before the target. The target is active only if a unit wants it.
 */
const beforeMounts = `# At shutdown it is stopped once the SRs are unmounted, for they need it.
[Unit]
Wants=remote-fs-pre.target
Before=remote-fs-pre.target
`;

/**
 * If dlm or corosync stops under a mounted gfs2, the host must be reset. Package
 * upgrades and people restart services. `gfs2-sr cluster stop` checks for mounts first. A shutdown still works.
 */
const noManualStop = `
# Stopped under a mounted SR, this host would have to be reset: use gfs2-sr cluster stop.
[Unit]
RefuseManualStop=yes
`;

/**
 * dlm_controld stops within a second, or never while a lockspace exists. At a shutdown with an SR that is
 * still in use, systemd would wait for three minutes in vain.
 */
const quickStop = `
# It ends at once or, while a lockspace exists, never.
[Service]
TimeoutStopSec=10s
`;

/**
 * After a freeze of its own host, dlm_controld would end healthy hosts (kill-only-when-sure.cc). The package's own dlm_controld
 * ignores libraries that the host preloads.
 */
const killOnlyWhenSure = `
# Asks gfs2-sr-pool.service before it ends another host.
[Service]
Environment=LD_PRELOAD=${library} GFS2_SR_PRELOAD=${library}
`;

/** Fence agents inherit the priority. All hosts wait for the locks of a lost host until its agent has ended. The slice is the monitor's. */
const promptFence = `
# A busy host must not delay a fence.
[Service]
Nice=-10
Slice=control.slice
`;

/**
 * dlm_controld gives up if udev has not linked its devices within 10 s. At boot, many LUNs can keep udev busy for longer. The
 * kernel makes the devices itself, when the unit loads the module. udev keeps a link that is right.
 */
const deviceLinks = `
# A busy udev must not prevent its start.
[Service]
ExecStartPre=-/bin/sh -c 'mkdir -p /dev/misc && ln -sf ../dlm-control ../dlm-monitor ../dlm_plock /dev/misc/'
`;

/** The services below an SR, with the settings of each. */
const services = {
  corosync: noManualStop,
  dlm: `${noManualStop}${quickStop}${killOnlyWhenSure}${promptFence}${deviceLinks}`,
  iscsid: '',
  multipathd: '',
  // Its stop (blkdeactivate of lvm2) turns off the queueing of all multipath maps, and unmounts their filesystems.
  'blk-availability': '',
} as const;

/** All files that the set-up installs. */
export const unitFiles: readonly UnitFile[] = Object.entries(services).map(([name, more]) => ({
  path: `${name}.service.d/50-gfs2-iscsi-sr.conf`,
  content: `${head}\n${beforeMounts}${more}`,
}));

/** Permits to stop a unit until the next boot. The file's name sorts after that of the set-up. */
export const allowStop = (unit: string): UnitFile => ({
  path: `${unit}.d/60-gfs2-iscsi-sr-stop.conf`,
  content: `${head.replace('set-up', 'stop')}\n[Unit]\nRefuseManualStop=no\n`,
});
