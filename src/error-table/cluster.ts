import type { ErrorGroup } from './entry.ts';

export const clusterErrors = {
  AlreadyInCluster: {
    cause: 'This host is in a cluster already.',
    fix: 'Start that cluster, or run `gfs2-sr cluster leave`.',
  },
  ClusterInUse: {
    cause: 'A mounted SR or high availability needs the cluster.',
    fix: 'Unplug the SRs, and disable high availability.',
  },
  ClusterNotQuorate: {
    cause: 'The cluster does not see enough hosts. The sentence names them.',
    fix: 'Start those hosts. If they are gone for good, run `gfs2-sr cluster unblock`.',
  },
  ClusterNotReached: {
    cause: 'The inviting host does not answer.',
    fix: 'Check address and firewall, and repeat the command.',
  },
  ClusterNotReloaded: { cause: 'corosync refuses its new configuration.', fix: 'Read its [log](#logs).' },
  ClusterNotRunning: { cause: 'corosync is stopped.', fix: 'Run `gfs2-sr cluster start`.' },
  ClusterNotSetUp: { cause: 'This host is in no cluster.', fix: 'Run `gfs2-sr pool enable`.' },
  ClusterOfOthers: {
    cause: 'Another tool has configured corosync or dlm.',
    fix: 'Leave that cluster by its own tool.',
  },
  DaemonSilent: {
    cause: 'corosync, dlm or the monitor does not answer.',
    fix: 'Read the [log](#logs) of that service. If it stays so, reset the host.',
  },
  DlmNotRunning: { cause: 'dlm is stopped.', fix: 'Run `gfs2-sr cluster start`.' },
  DlmNotStopped: { cause: 'dlm_controld does not end.', fix: 'Read its [log](#logs), or reboot the host.' },
  DlmOfAnotherCluster: {
    cause: 'dlm still has the name or number of an earlier configuration.',
    fix: 'Run `gfs2-sr cluster stop`, then `start`.',
  },
  DlmPortBusy: { cause: 'Another program has the SCTP port of dlm.', fix: 'Stop that program.' },
  FenceAgentMissing: { cause: 'A configured fence agent is not on this host.', fix: 'Install it.' },
  FencingDisabled: {
    cause: "dlm's configuration switches fencing off.",
    fix: 'Follow the sentence. Then run `gfs2-sr cluster stop` and `start`.',
  },
  FencingNotConfigured: {
    cause: 'No device can fence some host.',
    fix: 'Follow the sentence. Then run `gfs2-sr cluster stop` and `start`.',
  },
  FencingNotLoaded: {
    cause: 'dlm runs with an earlier configuration of fencing.',
    fix: 'Run `gfs2-sr cluster stop`, then `start`.',
  },
  FirewallNotChanged: {
    cause: "The cluster's ports could not be opened or closed.",
    fix: 'Fix the cause in the sentence, and run `gfs2-sr cluster start`.',
  },
  GroupRefused: { cause: 'corosync has dropped a process from its group.', fix: 'Read its [log](#logs).' },
  HaNotShared: {
    cause: 'Some hosts have not stored the state of high availability.',
    fix: 'Check them by `gfs2-sr pool status`, and repeat the call.',
  },
  HostFailed: {
    cause: 'Another host of the pool has failed, or does not answer.',
    fix: 'Fix the cause on the host that the sentence names.',
  },
  HostNotReady: { cause: 'This host lacks a requirement.', fix: 'Follow `gfs2-sr preflight`.' },
  HostOnline: {
    cause: 'A running host cannot be removed.',
    fix: 'Run `gfs2-sr cluster leave` on that host.',
  },
  HostStaysInCluster: {
    cause: 'A host has left the pool, and still runs its cluster.',
    fix: 'Run `gfs2-sr cluster leave` there.',
  },
  HostUnknown: {
    cause: 'The cluster has no host of this name.',
    fix: 'Take a name from `gfs2-sr cluster status`.',
  },
  HostsNotReady: {
    cause: 'Hosts of the pool lack requirements.',
    fix: 'Follow `gfs2-sr preflight` on those hosts.',
  },
  HostsOffline: {
    cause: 'An offline host cannot get the new member list.',
    fix: 'Start it, or run `gfs2-sr cluster remove HOST`.',
  },
  InvalidCluster: {
    cause: "The cluster's configuration is not valid.",
    fix: 'Correct the value that the sentence names.',
  },
  InvalidFenceRequest: {
    cause: 'The fence agent has got an unknown action, or lacks an option.',
    fix: 'Correct the device in [the configuration](cluster.md#the-configuration).',
  },
  InvalidInvitation: {
    cause: 'Standard input has no invitation.',
    fix: 'Copy the whole command that `gfs2-sr cluster invite` prints.',
  },
  InvalidRequest: {
    cause: 'The port for joining hosts has got something else.',
    fix: 'Join by `gfs2-sr cluster join`.',
  },
  InvitationUnknown: {
    cause: 'The invitation has expired, or is of another host.',
    fix: 'Run `gfs2-sr cluster invite` again.',
  },
  InvitationUsed: {
    cause: 'The invitation has admitted a host already.',
    fix: 'Run `gfs2-sr cluster invite` again.',
  },
  LastHost: {
    cause: 'The only host of the cluster wants to leave.',
    fix: "Add `--yes`, if the cluster's SRs are not needed.",
  },
  LeftoverDaemon: { cause: 'A dlm_controld runs outside of systemd.', fix: 'Stop that process.' },
  LeftoverLockspace: { cause: 'dlm died under a mounted SR.', fix: 'Reset the host.' },
  LunNotGuarded: {
    cause: 'This host cannot register on the LUN, or prove its registration.',
    fix: 'Follow `gfs2-sr cluster status`, and repeat the call.',
  },
  LunReservedByOthers: {
    cause: 'Hosts of another cluster have registered on the LUN.',
    fix: 'Stop their use of it, or [take over the SR](#an-sr-of-another-cluster).',
  },
  MembersNotChanged: {
    cause: 'Another change of the member list was faster, or a host has failed.',
    fix: 'Repeat the command.',
  },
  MembersNotKept: {
    cause: "The pool or a deployment tool manages the cluster's hosts.",
    fix: 'Add and remove hosts there.',
  },
  MonitorNotRunning: { cause: '`gfs2-sr-pool.service` is stopped.', fix: 'Run `gfs2-sr cluster start`.' },
  NameTaken: {
    cause: 'The cluster has a host of this name.',
    fix: 'Use `--name`, or run `gfs2-sr cluster replace HOST`.',
  },
  NoAddress: {
    cause: 'This host has no IPv4 address for the cluster.',
    fix: 'Name the address that other hosts reach.',
  },
  NoCommonNetwork: {
    cause: 'A host has no address in a network of the cluster.',
    fix: 'Give it an address there.',
  },
  NotDecided: {
    cause: 'After a split, some hosts do not know which locks are valid.',
    fix: 'Wait a minute. Then follow `gfs2-sr cluster status`.',
  },
  NotFenced: {
    cause: 'A lost host may still write. dlm asks again.',
    fix: 'Follow `gfs2-sr cluster status`. With power fencing, check the device.',
  },
  NotOfThisCluster: {
    cause: 'No node of the configuration has an address of this host.',
    fix: 'Correct the addresses.',
  },
  NotRegistered: {
    cause: 'Some hosts are not registered on the LUN yet.',
    fix: 'Repair their paths to the LUN.',
  },
  PoolHasHa: {
    cause: 'High availability runs with another cluster stack.',
    fix: 'Run `xe pool-ha-disable` first.',
  },
  PortInUse: { cause: 'Another program has the port for joining hosts.', fix: 'Stop that program.' },
  Preempted: {
    cause: 'Another host has fenced this one first.',
    fix: 'Wait for the reset. `gfs2-sr diagnostics --pool` then has the reason.',
  },
  ReservationsUnsupported: {
    cause: 'The array has no SCSI-3 persistent reservations, or too few for all paths.',
    fix: 'Switch them on, use fewer paths, or use [power fencing](cluster.md#the-configuration).',
  },
  StillBlocked: {
    cause: 'corosync waits for other hosts after `cluster unblock`.',
    fix: 'Read its [log](#logs).',
  },
} as const satisfies ErrorGroup;
