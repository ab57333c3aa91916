import type { ErrorGroup } from './entry.ts';

export const srErrors = {
  AttachedElsewhere: { cause: 'The SR is attached by another path or provider.', fix: 'Detach it first.' },
  CatalogDamaged: {
    cause: 'The list of volumes is damaged, missing, or an old copy. Running disks continue.',
    fix: '[Repair the SR](#check-and-repair-an-sr).',
  },
  CatalogFailed: {
    cause: 'SQLite has failed on the list of volumes.',
    fix: "Read the kernel's log, and run `gfs2-sr sr check SR`.",
  },
  CatalogTooNew: { cause: 'A newer version has upgraded the SR.', fix: 'Upgrade the package on this host.' },
  ClaimLost: {
    cause: 'Two calls made an SR on one LUN at once.',
    fix: 'Use the SR of the other call, or choose another LUN.',
  },
  FsckFailed: {
    cause: 'fsck.gfs2 has crashed, or cannot read the filesystem.',
    fix: "Read its last lines and the kernel's log. Repeat the command, or restore the LUN.",
  },
  GrowFailed: {
    cause: 'gfs2_grow has failed.',
    fix: "Read the kernel's log, and repeat `gfs2-sr sr grow SR`.",
  },
  HostsDisagree: {
    cause: "Some hosts have not seen the LUN's new size.",
    fix: 'Run `gfs2-sr sr grow SR` there first.',
  },
  InvalidConfiguration: {
    cause: 'A value of device-config is missing or wrong.',
    fix: 'Correct the key that the sentence names.',
  },
  InvalidPath: {
    cause: 'The path in device-config is not valid.',
    fix: 'Give the absolute path of a folder.',
  },
  InvalidUuid: { cause: "The SR's uuid is not valid.", fix: 'Give a UUID.' },
  LabelMissing: {
    cause: "Another program has overwritten the SR's label.",
    fix: '[Write it again](#gfs2-has-withdrawn) by `gfs2-sr sr fsck`.',
  },
  LabelTooNew: {
    cause: "A newer version has written the SR's label.",
    fix: 'Upgrade the package on this host.',
  },
  MkfsFailed: {
    cause: 'mkfs.gfs2 has failed, or the superblock is missing.',
    fix: "Read the kernel's log, and create the SR again.",
  },
  MountFailed: {
    cause: 'The kernel refuses to mount the SR.',
    fix: "Read the kernel's log. If it names damage, [repair the filesystem](#gfs2-has-withdrawn).",
  },
  MountWaits: {
    cause: 'The locks of the SR wait. The sentence has the reason.',
    fix: 'Switch off the host that is not fenced, or start the missing hosts. Then run `xe pbd-plug` again.',
  },
  NoSpace: {
    code: 'SR_BACKEND_FAILURE_44',
    cause: 'The SR has too little space for this call.',
    fix: '[Free space](space.md).',
  },
  NotEmpty: { cause: 'The folder for a new SR has other content.', fix: 'Choose an empty folder.' },
  NotEnoughMemory: {
    cause: 'fsck.gfs2 would need more memory than the host has available.',
    fix: 'Use another host, or give dom0 more memory.',
  },
  NotSupported: { cause: 'This kind of SR does not have the operation.', fix: 'Follow the sentence.' },
  NotSuspended: {
    cause: '`sr resume` has found no suspended writes.',
    fix: 'Nothing is needed on this host.',
  },
  SRBeingDestroyed: { cause: 'SR.destroy was interrupted.', fix: 'Run it again.' },
  SRBlocked: {
    cause: 'The filesystem is being repaired, or its repair was stopped.',
    fix: '[Finish the repair](#gfs2-has-withdrawn).',
  },
  SRExists: {
    cause: 'The folder has an SR already.',
    fix: 'Attach or destroy it, or choose another folder.',
  },
  SRFull: {
    code: 'SR_BACKEND_FAILURE_44',
    cause: 'The SR is full, and the disk is paused.',
    fix: '[Free space](space.md).',
  },
  SRInUse: { cause: 'A host or a process still uses the SR.', fix: 'Stop the use that the sentence names.' },
  SRIsACopy: {
    cause: "The LUN is a replica of the SR's LUN.",
    fix: 'Attach the original, or [take over the copy](#an-sr-of-another-cluster).',
  },
  SRMissing: {
    cause: 'The LUN or folder carries no SR, or another one.',
    fix: 'Check `ScsiId` by `gfs2-sr probe`.',
  },
  SRNotWritable: {
    cause: "The SR's filesystem is read-only.",
    fix: "Read the kernel's log, and make it writable.",
  },
  SROutdated: { cause: 'The SR has an older format.', fix: 'Run `gfs2-sr sr upgrade SR`.' },
  SRUnavailable: {
    cause: "The SR's paths or locks wait, or gfs2 has withdrawn.",
    fix: 'Follow `gfs2-sr sr status`, and repeat the call.',
  },
  SRUnreachable: { cause: 'The SR is not mounted, or its folder is gone.', fix: 'Attach it again.' },
  Sr_not_attached: { cause: 'The SR is not attached on this host.', fix: 'Run `xe pbd-plug`.' },
  StorageFailed: {
    cause: "The SR's filesystem has answered with an error.",
    fix: "Read the kernel's log, and run `gfs2-sr sr check SR`.",
  },
  TrimRunning: { cause: 'Another process trims the SR.', fix: 'Wait for its end.' },
  TrimUnsupported: {
    cause: 'The storage takes no discards.',
    fix: 'Switch on [UNMAP](space.md#thin-arrays) for the LUN.',
  },
  UnmountWaits: {
    cause: 'The storage or the cluster does not answer an unmount.',
    fix: 'Bring it back and detach again, or reset the host.',
  },
  WrongCluster: {
    cause: 'The SR belongs to another cluster.',
    fix: '[Take over the SR](#an-sr-of-another-cluster).',
  },
} as const satisfies ErrorGroup;
