import type { ErrorGroup } from './entry.ts';

export const disksErrors = {
  BadUri: { cause: 'The URI of a disk is not valid.', fix: 'Write it as the [URIs](uris.md) show.' },
  CredentialsUnusable: {
    cause: "The file with a disk's name and password cannot be used.",
    fix: 'Give it the lines `username=` and `password=`, and the mode 0600.',
  },
  DeviceInUse: {
    cause:
      "A program still has the disk open, or its last writes wait for space. A guest's call has waited 5 minutes.",
    fix: 'Stop the program that the sentence names, or free space.',
  },
  DiskFailed: {
    cause: 'QEMU or tapdisk does not serve the image.',
    fix: 'Fix the cause that the sentence quotes.',
  },
  DiskUnresponsive: {
    cause: "The disk's process does not answer.",
    fix: 'Check its storage, and repeat the call.',
  },
  FlushFailed: {
    cause: 'The storage refused the last writes of a disk.',
    fix: 'Check free space and paths, and repeat the call.',
  },
  LoopFailed: { cause: 'The kernel refuses a change of a loop device.', fix: "Read the kernel's log." },
  LoopMissing: { cause: 'The kernel has no loop devices.', fix: 'Run `modprobe loop`.' },
  LoopNodeMissing: { cause: 'The node of a loop device cannot be made.', fix: 'Make `/dev` writable.' },
  NbdFailed: {
    cause: 'An NBD device cannot be connected or changed, or too many are in use.',
    fix: "Read the kernel's log, or move VMs to another host.",
  },
  NoFreeLoop: {
    cause: 'All loop devices are in use.',
    fix: 'Raise `max_loop` of the module, or stop disks.',
  },
  NonPersistentUnsupported: { cause: 'This disk cannot reset at boot.', fix: 'Use a clone of the volume.' },
  ResizeFailed: {
    cause: 'A running disk could not grow.',
    fix: 'Free space if the SR is full, and repeat the call.',
  },
  ShareUnreachable: {
    cause: 'An NFS or SMB share cannot be mounted.',
    fix: 'Check the server, its exports and the network.',
  },
  SwitchFailed: {
    cause: 'A running disk could not take the new image of a snapshot.',
    fix: 'Fix the cause in the sentence, and repeat the snapshot.',
  },
  WatcherFailed: {
    cause: 'The process that pauses disks on a full SR does not start.',
    fix: 'Read the log that the sentence names.',
  },
} as const satisfies ErrorGroup;
