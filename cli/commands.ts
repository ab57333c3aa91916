/**
 * All commands of `gfs2-sr`, by their words. The code of a command is loaded only when it runs. Help, the
 * manual and shell completion use this table. Completion replaces `SR` in a usage by the attached SRs.
 */
import type { NamedCommand } from './command/find.ts';
import type { Command } from './command/index.ts';

const json = { '--json': 'Print one line of JSON, for programs.' };

/** `gfs2-sr` without a command. */
export const overview: NamedCommand = [
  '',
  {
    usage: '[--json]',
    summary: 'Show this host, its SRs, and problems with their fixes',
    run: async (args, terminal) => (await import('./overview/index.ts')).show(args, terminal),
  },
];

/** Options that replace a command. */
export const generalOptions: Readonly<Record<string, string>> = {
  '--help': 'Show this help, or the help of a command',
  '--version': 'Show the versions of this program and of the programs in its package',
};

export const commands: Readonly<Record<string, Command>> = {
  'cluster create': {
    usage: '[--name HOST] [ADDRESS...]',
    summary: 'Start a cluster with this host, and print the command by which another host joins',
    options: { '--name': 'The name of this host in the cluster. The default is its host name.' },
    details: [
      'ADDRESS is the address of this host for the other hosts. Give one for each network. The default is the address in the network of the default route.',
      'In a pool of xapi, run gfs2-sr pool enable instead.',
    ],
    run: async (args, terminal) => (await import('./cluster/create.ts')).create(args, terminal),
  },
  'cluster invite': {
    usage: '',
    summary: 'Print the command by which one more host joins the cluster, within an hour',
    run: async (args, terminal) => (await import('./cluster/invite.ts')).invite(args, terminal),
  },
  'cluster join': {
    usage: '[--name HOST] ADDRESS < INVITATION',
    summary: 'Join the cluster of the host that made the invitation. SRs there stay in use.',
    options: { '--name': 'The name of this host in the cluster. The default is its host name.' },
    run: async (args, terminal) => (await import('./cluster/join.ts')).join(args, terminal),
  },
  'cluster leave': {
    usage: '[--yes]',
    summary: 'Leave the cluster, unless an SR is mounted. The last host needs --yes.',
    options: { '--yes': 'Leave also as the last host, which ends the cluster.' },
    run: async (args, terminal) => (await import('./cluster/leave.ts')).leave(args, terminal),
  },
  'cluster remove': {
    usage: 'HOST',
    summary: 'Remove a host from the cluster that is off for good',
    run: async (args, terminal) => (await import('./cluster/remove.ts')).remove(args, terminal),
  },
  'cluster replace': {
    usage: 'HOST',
    summary:
      'Remove a host that is off, and print the command by which its replacement joins under the same name',
    run: async (args, terminal) => (await import('./cluster/remove.ts')).replace(args, terminal),
  },
  'cluster unblock': {
    usage: '[--yes]',
    summary: 'Name the hosts for which the cluster waits. With --yes, continue without them.',
    options: { '--yes': 'Continue without the named hosts. Make sure first that they are off.' },
    run: async (args, terminal) => (await import('./cluster/unblock.ts')).unblock(args, terminal),
  },
  'cluster set-up': {
    usage: '< CONFIGURATION.json',
    summary: 'Set this host up for the cluster that the JSON on standard input describes',
    run: async (args, terminal) => (await import('./cluster/set-up.ts')).setUp(args, terminal),
  },
  'cluster start': {
    usage: '',
    summary: 'Start the cluster on this host, now and at each boot',
    run: async (args, terminal) => (await import('./cluster/start.ts')).start(args, terminal),
  },
  'cluster stop': {
    usage: '',
    summary: 'Stop the cluster on this host, unless an SR is mounted, until it is started again',
    run: async (args, terminal) => (await import('./cluster/stop.ts')).stop(args, terminal),
  },
  'cluster status': {
    usage: '[--json]',
    summary: 'Show the cluster as this host sees it, and whether an SR can be attached',
    options: json,
    run: async (args, terminal) => (await import('./cluster/status.ts')).status(args, terminal),
  },
  'pool enable': {
    usage: '',
    summary: "Put all hosts of xapi's pool into one cluster, also hosts that join later",
    run: async (args, terminal) => (await import('./pool/enable.ts')).enable(args, terminal),
  },
  'pool disable': {
    usage: '',
    summary: 'Remove the cluster from all hosts of the pool, unless an SR is mounted',
    run: async (args, terminal) => (await import('./pool/disable.ts')).disable(args, terminal),
  },
  'pool rejoin': {
    usage: '',
    summary: "Bring a reinstalled coordinator back into the pool's cluster, and attach its SRs",
    run: async (args, terminal) => (await import('./pool/rejoin.ts')).rejoin(args, terminal),
  },
  'pool status': {
    usage: '[--json]',
    summary: 'Show the state of the cluster on each host of the pool, with its problems',
    options: json,
    run: async (args, terminal) => (await import('./pool/status.ts')).status(args, terminal),
  },
  'pool validate': {
    usage: '(KEY=VALUE... | SR) [--pull-cables SECONDS] [--report FILE] [--json] [< SECRETS]',
    summary: 'Test all hosts against an empty LUN before an SR is made: paths, networks, fences and flushes',
    options: {
      '--pull-cables':
        'At the end, write by all paths for this time, while you pull a cable or fail a controller over.',
      '--report': 'Also write the results to this file, as JSON.',
      ...json,
    },
    details: [
      'KEY=VALUE is the device-config, as for gfs2-sr sr adopt. gfs2-sr probe prints this command for an empty LUN.',
      'It refuses a LUN with data, resets no host, and cleans up. On the LUN of an SR, it only reads.',
    ],
    run: async (args, terminal) => (await import('./validate/index.ts')).validatePool(args, terminal),
  },
  top: {
    usage: '[SR] [--once] [--json]',
    summary: 'Show reads and writes of attached SRs and their running disks, the busiest first',
    options: { '--once': 'Measure once, and end.', ...json },
    details: [
      'It measures every 2 s until you press q or Ctrl-C. With --once, or without a terminal, it measures once, for 2 s.',
      'LATENCY is the time of a request, and QUEUE the number of requests under way. Unknown values are shown as "?".',
    ],
    run: async (args, terminal) => (await import('./top/index.ts')).top(args, terminal),
  },
  probe: {
    usage:
      '[PORTAL [TARGET [LUN]]] [--chapuser NAME [--incoming-chapuser NAME]] [--initiator NAME] [--json] [< SECRETS]',
    summary: 'Show the targets, LUNs and SRs of an iSCSI array, and the command that makes an SR on a LUN',
    options: {
      '--chapuser': 'Log in with this CHAP name.',
      '--incoming-chapuser': 'Require the target to prove this CHAP name.',
      '--initiator': 'Ask under this iSCSI name. The default is the name of this machine.',
      ...json,
    },
    details: [
      "It runs on any Linux machine, and changes nothing. It continues by itself if there is only one target or one free LUN. Separate several portals by commas. Without PORTAL, it uses the portals of this machine's iSCSI sessions. LUN is a number or a SCSI id.",
      'It asks for CHAP secrets on the terminal, or reads them as lines from standard input: first the secret of --chapuser, then that of --incoming-chapuser, by which the target proves itself.',
      'Arrays show LUNs to the iSCSI names that they know.',
    ],
    run: async (args, terminal) => (await import('./probe/index.ts')).probe(args, terminal),
  },
  preflight: {
    usage: '[--json]',
    summary:
      'Check if this host can use a shared SR. List missing requirements and how to fix them. Changes nothing.',
    options: json,
    run: async (args, terminal) => (await import('./preflight/index.ts')).preflight(args, terminal),
  },
  diagnostics: {
    usage: '[--pool]',
    summary: 'Print data for a bug report, without secrets. With --pool, explain fences.',
    options: {
      '--pool':
        'Collect quorum, paths, registrations, decisions and logs of all hosts in one time line. This has names and addresses.',
    },
    run: async (args, terminal) => (await import('./diagnostics/index.ts')).diagnostics(args, terminal),
  },
  alert: {
    usage: '',
    summary: "Send messages about problems of this host to xapi's clients. A timer runs it every minute.",
    details: ['It sends one message for each problem that it has seen twice.'],
    run: async (args, terminal) => (await import('./alert/index.ts')).alert(args, terminal),
  },
  'gc run': {
    usage: '(SR | --all) [--rate MIB_A_SECOND]',
    summary: 'Collect the garbage of an attached SR, or of all: merge images that no volume needs',
    options: {
      '--all': 'Work on all SRs that are attached on this host.',
      '--rate':
        'Write at most so many MiB a second. The default is collection_rate of the settings file, or no limit.',
    },
    run: async (args, terminal) => (await import('./gc/run.ts')).run(args, terminal),
  },
  'gc status': {
    usage: '[--json]',
    summary: "Show the images to merge in attached SRs, and the progress of this host's tasks",
    options: json,
    run: async (args, terminal) => (await import('./gc/status.ts')).status(args, terminal),
  },
  'sr status': {
    usage: '[SR] [--json]',
    summary: 'Show free space, running disks and problems of attached SRs',
    options: json,
    run: async (args, terminal) => (await import('./sr/status.ts')).status(args, terminal),
  },
  'sr grow': {
    usage: 'SR',
    summary:
      'Make an attached SR as large as its LUN. Run it on every host that has the SR attached, in any order.',
    run: async (args, terminal) => (await import('./sr/grow.ts')).grow(args, terminal),
  },
  'sr resume': {
    usage: 'SR',
    summary: "Resume this host's writes to an attached SR that a full array has refused",
    details: [
      'Add space to the pool of the array first. If the array refuses a write of gfs2, this host must be reset.',
    ],
    run: async (args, terminal) => (await import('./sr/resume.ts')).resume(args, terminal),
  },
  'sr trim': {
    usage: '(SR | --all) [--rate MIB_A_SECOND]',
    summary: 'Give the free space of an attached SR, or of all, back to a thin array',
    options: {
      '--all': 'Work on all attached SRs that no host has trimmed in the last five days.',
      '--rate': 'Discard at most so many MiB a second.',
    },
    details: ['It gives way to the disks of this host, so it can take hours. A timer runs it once a week.'],
    run: async (args, terminal) => (await import('./sr/trim.ts')).trim(args, terminal),
  },
  'sr import': {
    usage: '(FOLDER | VOLUME_GROUP) --to SR [--yes|--json]',
    summary:
      'Show the disks of another SR or hypervisor (vhd, qcow2, raw, vmdk, vhdx). With --yes, copy them with their snapshots into an attached SR.',
    options: { '--to': 'The SR that gets the disks.', '--yes': 'Copy the disks that are ready.', ...json },
    details: [
      'FOLDER is that of a file SR (ext, NFS), or has disks of VMware or Hyper-V. VOLUME_GROUP is that of an SR on LVM, such as VG_XenStorage-UUID. Their VMs must be shut down, and the SR unplugged. Nothing is changed there.',
      'When it was stopped, the same command goes on: what is there already is not copied again.',
    ],
    run: async (args, terminal) => (await import('./sr/import.ts')).importDisks(args, terminal),
  },
  'sr check': {
    usage: 'SR [--json]',
    summary: 'Check the catalog and the images of an attached SR. Changes nothing.',
    options: json,
    run: async (args, terminal) => (await import('./sr/check.ts')).check(args, terminal),
  },
  'sr repair': {
    usage: 'SR [--dry-run|--yes] [--remove-lost]',
    summary: 'List the repairs of an attached SR. With --yes, make them.',
    options: {
      '--dry-run': 'Only list the repairs. That is the default.',
      '--yes': 'Make the repairs, and check again.',
      '--remove-lost': 'Also remove the volumes whose images are missing.',
    },
    run: async (args, terminal) => (await import('./sr/repair.ts')).repair(args, terminal),
  },
  'sr fsck': {
    usage: '(SR | KEY=VALUE...) [--yes|--block|--unblock] [< SECRETS]',
    summary: 'Check the gfs2 of an SR that no host has attached. With --yes, repair it.',
    options: {
      '--yes': 'Repair the filesystem, unblock the SR, and run gfs2-sr sr check.',
      '--block': 'Keep all hosts from attaching the SR, also after a reboot.',
      '--unblock': 'Let hosts attach the SR again, without a repair.',
    },
    details: [
      'Use it if gfs2 withdraws again after a reset of the host. Never run fsck.gfs2 yourself, because it erases the label of the SR.',
      'xapi knows the device-config of SR. Without xapi, give it as for gfs2-sr sr adopt.',
    ],
    run: async (args, terminal) => (await import('./sr/fsck.ts')).fsck(args, terminal),
  },
  'sr upgrade': {
    usage: 'SR [--dry-run|--yes]',
    summary:
      'Show if an attached SR can get a newer format. With --yes, upgrade it, after all hosts have this version.',
    options: {
      '--dry-run': 'Only show if the SR can be upgraded. That is the default.',
      '--yes': 'Upgrade it. Earlier versions cannot use it afterwards.',
    },
    run: async (args, terminal) => (await import('./sr/upgrade.ts')).upgrade(args, terminal),
  },
  'sr adopt': {
    usage: '[--yes] KEY=VALUE... [< SECRETS]',
    summary:
      'Show to which cluster the SR on a LUN belongs. With --yes, take it over, if that cluster is gone or the LUN is a copy.',
    options: { '--yes': 'Take the SR over. Make sure first that the hosts of the other cluster are off.' },
    details: [
      'KEY=VALUE is the device-config, as for xe sr-create: ips, iqns, ScsiId. With chapuser, give the line chappassword=SECRET on standard input.',
    ],
    run: async (args, terminal) => (await import('./sr/adopt.ts')).adopt(args, terminal),
  },
  'sr announce': {
    usage: '',
    summary: 'Tell sm which LUNs and iSCSI sessions the SRs use. Each attach and each upgrade does this.',
    run: async (args) => (await import('./sr/announce.ts')).announce(args),
  },
  'vm drain': {
    usage: 'VM',
    summary: 'Pause a VM, and end the requests of its disks. xenopsd runs it before it forces a VM off.',
    run: async (args) => (await import('./vm/hooks.ts')).drain(args),
  },
  'vm unlimit': {
    usage: 'VM',
    summary: "Lift the limits of a VM's disks for an hour. xenopsd runs it before a migration or a suspend.",
    run: async (args) => (await import('./vm/hooks.ts')).unlimit(args),
  },
  'volume ls': {
    usage: '[SR] [--json]',
    summary: 'List the volumes of attached SRs, with their space',
    options: json,
    details: [
      'SIZE is the size that a guest sees. OWN SPACE is the space of this volume alone, without data that it shares. HERE shows if its disk runs on this host.',
    ],
    run: async (args, terminal) => (await import('./volume/ls.ts')).ls(args, terminal),
  },
  'volume tree': {
    usage: '[SR] [--json]',
    summary:
      'Show volumes as a tree with their snapshots and clones, and the images that garbage collection will merge',
    options: json,
    details: [
      'A snapshot is below its disk, and a clone below its snapshot. Disks that share data of a destroyed volume are below a base.',
    ],
    run: async (args, terminal) => (await import('./volume/tree.ts')).tree(args, terminal),
  },
  'volume convert': {
    usage: 'VOLUME --to fast|thin [--json]',
    summary: 'Make a stopped disk fast or thin',
    options: { '--to': 'fast: raw, with its full size. thin: qcow2, with only its data', ...json },
    details: [
      'VOLUME is the uuid of the disk. It keeps that and its snapshots. The SR needs space for a copy.',
    ],
    run: async (args, terminal) => (await import('./volume/convert.ts')).convert(args, terminal),
  },
  'volume limit': {
    usage: 'VOLUME [--requests NUMBER] [--bytes SIZE] [--json]',
    summary: 'Show or set the limits of a disk, also while its VM runs',
    options: {
      '--requests': 'The most requests a second: 10 or more, or none',
      '--bytes': 'The most bytes a second: 1MiB or more, or none',
      ...json,
    },
    details: [
      'VOLUME is the uuid of the disk, as xe vdi-list shows it. Reads and writes count together. A limit that is not named stays.',
    ],
    run: async (args, terminal) => (await import('./volume/limit.ts')).limit(args, terminal),
  },
  'volume release': {
    usage: 'VOLUME',
    summary: 'Release a disk on this host that a failed move of xapi has left in use',
    details: [
      'VOLUME is the uuid of the new disk, as xe vdi-list shows it. A move that is still under way fails, and its VM keeps the old disk.',
    ],
    run: async (args, terminal) => (await import('./volume/release.ts')).release(args, terminal),
  },
};
