/** Paths on a host. Tests and the demo change them by environment variables. */
export const hostPaths = {
  /** The state of this boot: attached SRs and active disks. */
  run: process.env.GFS2_SR_RUN_DIR ?? '/run/gfs2-iscsi-sr',
  /** The state that outlives a boot. */
  state: process.env.GFS2_SR_STATE_DIR ?? '/var/lib/gfs2-iscsi-sr',
  /** Where SRs with a filesystem of their own are mounted, each below its uuid. */
  mounts: process.env.GFS2_SR_MOUNT_DIR ?? '/run/sr-mount',
  /** The file with this host's iSCSI initiator name, shared with open-iscsi. */
  initiatorName: process.env.GFS2_SR_INITIATOR_NAME_FILE ?? '/etc/iscsi/initiatorname.iscsi',
  /** The kernel's view of its devices. */
  sys: process.env.GFS2_SR_SYS_DIR ?? '/sys',
  /** The database of udev, with a file for each device that it has examined. */
  udev: process.env.GFS2_SR_UDEV_DIR ?? '/run/udev/data',
  /** The folder from which xcp-rrdd reads data sources for xapi. */
  metrics: process.env.GFS2_SR_METRICS_DIR ?? '/dev/shm/metrics',
  /** The folder where Prometheus finds the same metrics. Unlike `run`, all users can read it. */
  prometheus: process.env.GFS2_SR_PROMETHEUS_DIR ?? '/run/gfs2-sr-metrics',
  /** The product's own settings. Most hosts do not have this file. */
  settings: process.env.GFS2_SR_SETTINGS_FILE ?? '/etc/gfs2-iscsi-sr.conf',
  /** xapi's description of this host, with its installation uuid. */
  inventory: process.env.GFS2_SR_INVENTORY_FILE ?? '/etc/xensource-inventory',
  /** Whether this host is its pool's coordinator: `master`, or `slave:ADDRESS`. */
  poolRole: process.env.GFS2_SR_POOL_ROLE ?? '/etc/xensource/pool.conf',
  /** The disks that xapi attaches at boot. */
  staticVdis: process.env.GFS2_SR_STATIC_VDIS_DIR ?? '/etc/xensource/static-vdis',
  /** The drivers of sm, the storage manager of XCP-ng. */
  sm: process.env.GFS2_SR_SM_DIR ?? '/opt/xensource/sm',
  /** The files in which sm counts the SRs of each iSCSI target. */
  smReferences: process.env.GFS2_SR_SM_REFERENCES_DIR ?? '/var/run/sr-ref',
  /** The locks of sm. */
  smLocks: process.env.GFS2_SR_SM_LOCKS_DIR ?? '/var/lock/sm',
  /** The socket of xapi. */
  xapi: process.env.GFS2_SR_XAPI_SOCKET ?? '/var/lib/xcp/xapi',
  /** The file that xapi makes at the end of its start. */
  xapiStarted: process.env.GFS2_SR_XAPI_STARTED_FILE ?? '/var/run/xapi_init_complete.cookie',
} as const;
