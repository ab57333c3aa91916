/** The name of our cluster stack in xapi, which is also the name of its folder. */
export const stackName = 'gfs2-sr';
export const stackFolder = `/usr/libexec/xapi/cluster-stack/${stackName}`;

/** The scripts that xapi calls. All are links to script.cc. */
export const scriptNames = [
  'ha_set_pool_state',
  'ha_start_daemon',
  'ha_propose_master',
  'ha_query_liveset',
  'ha_disarm_fencing',
  'ha_stop_daemon',
  'ha_set_excluded',
] as const;
