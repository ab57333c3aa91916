/** Where the cluster's files are on a host. */
export const hostFiles = {
  corosyncConf: '/etc/corosync/corosync.conf',
  corosyncKey: '/etc/corosync/authkey',
  dlmConf: '/etc/dlm/dlm.conf',
  /** The member list, if the hosts manage it themselves. */
  members: '/etc/corosync/gfs2-sr-members.json',
  xapiConf: '/etc/xapi.conf',
  /** Makes xapi choose our cluster stack. */
  xapiStackConf: '/etc/xapi.conf.d/gfs2-iscsi-sr.conf',
  /** xapi's settings of high availability. */
  xhadConf: '/etc/xensource/xhad.conf',
  systemd: '/etc/systemd/system',
  /** Settings of systemd that end at the next boot. */
  systemdOfThisBoot: '/run/systemd/system',
} as const;
