import type { ErrorGroup } from './entry.ts';

export const volumesErrors = {
  Activated_on_another_host: {
    cause: 'The disk runs on another host.',
    fix: 'Make the call there. xapi does that by itself.',
  },
  CannotCompose: {
    cause: 'Two volumes cannot be joined at the end of a move.',
    fix: 'Fix the cause in the sentence, and repeat the move.',
  },
  CannotCopy: { cause: 'The storage cannot copy a volume in vhd.', fix: 'Use `xe vdi-copy`.' },
  CbtDisabled: {
    cause: 'The snapshot was taken without changed block tracking.',
    fix: 'Destroy the whole snapshot.',
  },
  ChainTooDeep: {
    cause: 'The disk builds on too many images ([limits](requirements.md#limits)).',
    fix: 'Destroy snapshots, or run `gfs2-sr gc run SR`.',
  },
  ChangesUnknown: {
    code: 'SR_BACKEND_FAILURE_460',
    cause: 'The changed blocks between two snapshots are not known.',
    fix: 'Take a full backup.',
  },
  DataDestroyed: { cause: 'Only the list of changes is left of this snapshot.', fix: 'Use another volume.' },
  ImageDamaged: {
    cause: 'An image is truncated or corrupt.',
    fix: 'Restore it from a backup, and run `gfs2-sr sr check SR`.',
  },
  ImageFrozen: { cause: 'The disk has been snapshotted since the call began.', fix: 'Repeat the start.' },
  ImageMissing: {
    cause: 'The file of an image is missing.',
    fix: 'Restore it from a backup, and run `gfs2-sr sr check SR`.',
  },
  ImageToolFailed: {
    cause: 'qemu-img or vhd-util has failed.',
    fix: 'Fix the cause that the sentence quotes.',
  },
  ImageUnsupported: {
    cause:
      'An image of others is encrypted, keeps its data in another file, or has parents in another folder.',
    fix: 'Follow the sentence, or convert the image by `qemu-img convert`.',
  },
  ImageUnusable: {
    cause: 'An image cannot be opened or locked.',
    fix: 'Check its permissions and its storage.',
  },
  ImagesBusy: {
    cause: 'Images of the disk are being coalesced.',
    fix: 'Repeat the call later, or take a full backup.',
  },
  InvalidRange: { cause: 'The range is outside of the disk.', fix: 'Correct the offset and the length.' },
  InvalidSize: {
    cause: 'The size is not valid, or smaller than the volume.',
    fix: 'Give a greater size. Volumes only grow.',
  },
  InvalidText: {
    cause: 'A name, description or key is not valid, or too long.',
    fix: 'Keep to the [limits](requirements.md#limits).',
  },
  MergeFailed: {
    cause: 'A running disk could not coalesce two images.',
    fix: 'Fix the cause in the sentence. Garbage collection tries again.',
  },
  NoSnapshot: { cause: 'The operation needs a snapshot of this disk.', fix: 'Name a snapshot.' },
  NotAnImage: {
    cause: 'The path is no image of the expected format.',
    fix: 'Correct the path or the scheme.',
  },
  PreallocationFailed: {
    cause: 'The filesystem cannot keep the space of a fast disk.',
    fix: 'Use thin disks, or an SR on a LUN.',
  },
  ReadOnlyVolume: { cause: 'A snapshot cannot be changed.', fix: 'Clone it, and use the clone.' },
  LimitsPending: {
    cause: 'The limits of a disk are stored, but the running disk does not have them yet.',
    fix: 'Repeat the command on the host of the VM. After an upgrade, migrate or restart the VM.',
  },
  LimitsUnsupported: {
    cause: 'Only qcow2 disks can have limits.',
    fix: 'Run `gfs2-sr volume convert VOLUME --to thin`, or copy a vhd disk to another SR.',
  },
  SharableVolume: {
    cause: 'A sharable disk has no snapshots, and cannot grow while it runs.',
    fix: 'Stop its use on all hosts, or use a disk that is not sharable.',
  },
  TreeInvalid: {
    cause: 'A change would have broken a rule of the tree of images.',
    fix: 'Run `gfs2-sr sr check SR`, and report it with `gfs2-sr diagnostics`.',
  },
  VolumeInUse: {
    code: 'VDI_IN_USE',
    cause: 'The disk is used on the host that the sentence names.',
    fix: 'Shut down the VM, or unplug the disk. After a failed move, run `gfs2-sr volume release VOLUME` on that host.',
  },
  VolumeTooBig: {
    cause: 'The size exceeds the [limit](requirements.md#limits) of the format or filesystem.',
    fix: 'Use a smaller disk, or another format.',
  },
  Volume_does_not_exist: { cause: 'The SR has no such volume.', fix: 'Run `xe sr-scan`.' },
} as const satisfies ErrorGroup;
