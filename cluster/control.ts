/** Changes the cluster of this host. The bundles have it in a file of its own, because it loads D-Bus. */
export { closePorts, openPorts, tryOpenPorts } from './ports.ts';
export { forgetCluster, reloadCorosync, requireOwnFiles, setUpCluster } from './set-up.ts';
export { startCluster } from './start.ts';
export { requireUnused, stopCluster } from './stop.ts';
