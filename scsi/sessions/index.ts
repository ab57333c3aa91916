/**
 * The kernel's iSCSI initiator, controlled through open-iscsi. Its sessions and disks outlive our processes.
 * See docs/internals/luns.md.
 */
export { blockDevice } from './block-device.ts';
export { pathsHealth } from './health.ts';
export { logIn } from './login.ts';
export type {
  KernelTarget,
  Login,
  Path,
  PortalFailure,
  Session,
  TargetPortal,
} from './model.ts';
export { isUsable, listPaths, rescan, waitForPaths } from './paths.ts';
export { logOut, release } from './release.ts';
export { distinctPortals, listSessions } from './sessions.ts';
export { keepSessions, leaveSessions, shareSessions } from './sharing.ts';
