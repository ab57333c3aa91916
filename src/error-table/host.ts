import type { ErrorGroup } from './entry.ts';

export const hostErrors = {
  AddonMissing: { cause: 'A file of the package is missing.', fix: 'Install the package again.' },
  AddonUnusable: { cause: 'A file of the package cannot be loaded.', fix: 'Install the package again.' },
  BadRequest: {
    cause: 'Standard input of a call is no JSON object, or too long.',
    fix: 'Send one object of named parameters.',
  },
  CallTimeout: {
    cause: 'The storage did not answer for 40 s or more.',
    fix: "See the kernel's log and the array. Repeat the call when the storage answers.",
  },
  Cancelled: { cause: 'The task was cancelled.', fix: 'Repeat the operation if you need it.' },
  CommandFailed: {
    cause: 'A program of the host is missing, has failed, or hangs.',
    fix: 'Fix the cause that the sentence quotes.',
  },
  FolderUnsafe: {
    cause: 'A user other than root owns a folder of the plugin.',
    fix: 'Find out who made it, remove it, and repeat the call.',
  },
  LockFailed: { cause: 'The kernel refuses to lock a file.', fix: "Read the kernel's log." },
  LockTimeout: {
    cause: 'Another process has held a lock for too long.',
    fix: 'Check if that process is busy or waits for a fence. Repeat the call.',
  },
  NoHostUuid: { cause: 'This host has no uuid.', fix: 'Run `systemd-machine-id-setup`.' },
  RecordFailed: {
    cause: 'A record of an SR or an iSCSI target cannot be written on this host.',
    fix: 'Free space in the named folder, or make it writable.',
  },
  RuntimeUnusable: {
    cause: "The package's Node is missing or damaged, or was killed.",
    fix: 'Read the [log](#logs). Install the package again.',
  },
  StateFailed: { cause: "The records of this host's disks cannot be written.", fix: 'Free space in `/run`.' },
  SystemdUnavailable: { cause: 'systemd does not answer on the system bus.', fix: 'Check `dbus.service`.' },
  TaskDoesNotExist: { cause: 'This host has no such task.', fix: 'List the tasks by `Task.ls`.' },
  TaskInProgress: { cause: 'A running task cannot be destroyed.', fix: 'Cancel it, or wait for its end.' },
  ToolMissing: {
    cause: 'A program is missing. The sentence names it.',
    fix: 'Install it. vhd disks need blktap, which only a dom0 has.',
  },
  ToolTooOld: { cause: 'qemu-img is older than 6.1.', fix: 'Update it.' },
  Unimplemented: {
    cause: 'The plugin does not have this call.',
    fix: 'Install the package again, if xapi has made the call.',
  },
  UnitFailed: {
    cause: 'systemd could not start or stop a service.',
    fix: 'Read the lines of the [log](#logs) that the sentence quotes.',
  },
  UnitMissing: { cause: 'A service is not installed.', fix: 'Install its package.' },
  UnmarshalException: {
    cause: 'A parameter of a call is missing, or has the wrong type.',
    fix: 'See the parameters by the option `-h` of the call.',
  },
} as const satisfies ErrorGroup;
