import type { ErrorGroup } from './entry.ts';

export const arrayErrors = {
  CannotConnect: {
    code: 'SR_BACKEND_FAILURE_141',
    cause: 'There is no connection to the portal, or no Ceph cluster is known.',
    fix: 'Check address, port, network and firewall.',
  },
  DeviceFailed: {
    cause: 'A block device cannot be read or written.',
    fix: "Check the array, the storage network and the kernel's log.",
  },
  DuplicateInitiatorName: {
    cause: 'Two hosts have the same iSCSI name.',
    fix: 'Give this host its own name, allow it on the array, and restart iscsid.',
  },
  DuplicateScsiId: {
    cause: 'Two LUNs of one target have the same SCSI id.',
    fix: 'Give each LUN its own serial number.',
  },
  HostNotFound: {
    code: 'SR_BACKEND_FAILURE_140',
    cause: 'The name of the portal does not resolve.',
    fix: 'Check the name, or use an address.',
  },
  InitiatorMissing: {
    cause: 'The module `iscsi_tcp` or open-iscsi is missing or does not work.',
    fix: 'Install or start the part that the sentence names.',
  },
  InvalidPortal: {
    cause: 'An address of the array is not valid.',
    fix: 'Write it like `192.0.2.10` or `[2001:db8::1]:3260`.',
  },
  InvalidScsiId: { cause: 'A SCSI id is not valid.', fix: 'Copy it from `gfs2-sr probe`.' },
  InvalidTarget: { cause: 'An iSCSI name is not valid.', fix: 'Copy it from `gfs2-sr probe`.' },
  LoginFailed: {
    code: 'SR_BACKEND_FAILURE_68',
    cause: 'The array does not admit this host: CHAP, or its iSCSI name.',
    fix: 'If only this host fails, allow its name on the array. Otherwise make the PBDs again with the right `chappassword`.',
  },
  LogoutFailed: {
    cause: 'iscsid cannot end a session.',
    fix: 'Read the log of iscsid, and repeat the call.',
  },
  LunAmbiguous: {
    cause: 'Two LUNs have the same SCSI id, or a path leads to another LUN.',
    fix: 'Give each LUN its own serial number. If the sentence names a path, rescan that device.',
  },
  LunInUse: {
    cause: 'A host uses the LUN, or makes an SR on it.',
    fix: 'Stop that use, or choose another LUN.',
  },
  LunMissing: {
    cause: 'This host has no path to the LUN.',
    fix: 'Map the LUN to this host, and check cables and sessions.',
  },
  LunNotEmpty: {
    cause: 'The LUN carries data.',
    fix: 'Choose another LUN. If the data can be deleted, add `device-config:force=true`.',
  },
  LunReplaced: { cause: 'A path leads to another LUN.', fix: 'Map the LUN as before on the array.' },
  LunSilent: {
    cause: 'The LUN does not answer on any path.',
    fix: 'Check the array and the storage network.',
  },
  LunTooSmall: { cause: 'The LUN is smaller than its SR.', fix: 'Give the LUN its former size.' },
  LunUnusable: {
    cause: 'The LUN is gone, read-only, too small, or of an unsuitable kind.',
    fix: 'Change it on the array as the sentence says, or choose another LUN.',
  },
  MultipathFailed: {
    cause: "multipathd has not made, changed or removed the LUN's map.",
    fix: 'Start multipathd, and stop programs that use the map.',
  },
  NoInitiatorName: {
    cause: 'This host has no iSCSI name.',
    fix: "Set the host's IQN, or install open-iscsi.",
  },
  NoLuns: {
    code: 'SR_BACKEND_FAILURE_107',
    cause: 'The array shows no disk to this host.',
    fix: 'Map a LUN to this host.',
  },
  NoSuchLun: {
    code: 'SR_BACKEND_FAILURE_107',
    cause: 'No LUN has this SCSI id.',
    fix: 'Check `ScsiId` by `gfs2-sr probe`, and map the LUN to this host.',
  },
  NoSuchTarget: {
    cause: 'The portal has no target of this name.',
    fix: 'Probe without `iqns` to see the targets.',
  },
  NoTargets: {
    cause: 'The portal offers no target to this host.',
    fix: "Allow the host's iSCSI name on the array.",
  },
  ProbeFailed: {
    cause: 'No portal or target gave a usable answer.',
    fix: 'Fix the causes that the sentence lists.',
  },
  SecretUnknown: {
    cause: 'xapi has lost the CHAP password.',
    fix: "Make this host's PBD again (`xe pbd-destroy`, `xe pbd-create`), with all its keys and `device-config:chappassword`.",
  },
  SessionInUse: {
    cause: 'A mounted disk needs an iSCSI session that should end.',
    fix: 'Unmount it, and repeat the call.',
  },
  SizesDisagree: {
    cause: 'This host cannot see the new size of a grown LUN on all paths.',
    fix: 'Repair the path that the sentence names, or remove it from the multipath map.',
  },
  TargetFailed: {
    cause: 'The target answers with an error, or breaks the protocol.',
    fix: "Read the array's log.",
  },
} as const satisfies ErrorGroup;
