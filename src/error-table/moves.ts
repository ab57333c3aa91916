import type { ErrorGroup } from './entry.ts';

export const movesErrors = {
  AlreadyImported: { cause: 'The SR has this disk already.', fix: 'Use that disk.' },
  BadRemote: { cause: 'The target of a copy is no NBD export.', fix: 'Write its URI as the sentence shows.' },
  CannotImport: { cause: 'This source or this SR does not suit `sr import`.', fix: 'Follow the sentence.' },
  CopyDiffers: {
    cause: 'The copy differs from its source.',
    fix: 'Stop all writes to the source, check its storage, and repeat the command.',
  },
  CopyFailed: {
    cause: 'The target of a copy does not answer, or refuses it.',
    fix: "Check the target's host and SR, and repeat the move.",
  },
  CopyUnderWay: { cause: 'Another operation still copies the disk.', fix: 'Wait for it, or cancel it.' },
  CopyUnsupported: {
    cause: 'This kind of disk cannot be mirrored.',
    fix: 'See [which disks can move](moving-disks.md#move-disks-while-they-run).',
  },
  DiskInactive: {
    cause: 'The disk does not run on this host.',
    fix: 'See [which disks can move](moving-disks.md#move-disks-while-they-run).',
  },
  DiskIncomplete: {
    cause: 'A move from an SR of sm did not finish.',
    fix: "Keep the new disk: only it has the VM's latest writes. Fix the named cause.",
  },
  ImportFailed: {
    cause: 'The new disk of a move takes no connection.',
    fix: 'Read the log that the sentence names, and repeat the move.',
  },
  MirrorFailed: {
    cause: 'The mirror may lack the latest writes.',
    fix: 'Use the old disk, and repeat the move.',
  },
  NoSuchPlace: {
    cause: 'The source of an import is no folder or volume group.',
    fix: 'Give an absolute path, or the name of the group.',
  },
  OperationUnknown: { cause: 'The copy has expired, or the host has rebooted.', fix: 'Repeat the move.' },
  SourceChanged: {
    cause: 'A source image was written or removed during the import.',
    fix: 'Shut down its VM, and repeat the command.',
  },
  TargetTooSmall: {
    cause: 'The target of a copy is smaller than the disk.',
    fix: 'Use a volume of the same size.',
  },
  VolumeGroupMissing: { cause: 'LVM does not list the volume group.', fix: 'Connect its LUN to this host.' },
} as const satisfies ErrorGroup;
