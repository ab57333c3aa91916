/** Changes the cluster of this host. Calls load it on demand, because it needs D-Bus. */
export { closePorts, openPorts, tryOpenPorts } from './ports.ts';
export { forgetCluster, reloadCorosync, requireOwnFiles, setUpCluster } from './set-up.ts';
export { startCluster } from './start.ts';
export { requireUnused, stopCluster } from './stop.ts';
