/** The names by which a run finds the things that it, or an interrupted run, has made. */

/** The names of all VMs and SRs of the test begin with this. */
export const prefix = 'gfs2-sr pool-test';

/** On each host. xapi starts kernels only from below /var/lib/xcp/guest. */
export const guestFolder = '/var/lib/xcp/guest/gfs2-sr-pool-test';

/** On each host: packages, exports, and the state before the test. */
export const workFolder = '/var/tmp/gfs2-sr-pool-test';
