/**
 * What the host's own tools know in XCP-ng 8.3, whose userland is that of CentOS 7. Read in the sources of their versions, in
 * December 2026. systemd, util-linux and their kin come with the host, and are never carried by us.
 */

/** One of the host's programs. */
interface OldTool {
  /** Its version, and where that says what it takes. */
  readonly source: string;
  /** Its options, as they may be written. */
  readonly options: string;
  /** Where it has commands or operands of its own: those that we need and it has. */
  readonly words?: string;
}

export const oldTools: Readonly<Record<string, OldTool>> = {
  blkdiscard: {
    source: 'util-linux 2.23.2, sys-utils/blkdiscard.c',
    options: '-h --help -V --version -o --offset -l --length -s --secure -v --verbose',
  },
  dd: {
    source: 'coreutils 8.22, src/dd.c',
    options: '',
    words: 'if= of= bs= count= conv=nocreat,notrunc,fsync status=none',
  },
  dmsetup: {
    source: 'lvm2 2.02.186, tools/dmsetup.c',
    options: '--deferred -f --force --noflush --nolockfs --readonly --retry --table --uuid',
    words: 'clear create load message remove resume suspend table',
  },
  fallocate: {
    source: 'util-linux 2.23.2, sys-utils/fallocate.c',
    options: '-h --help -V --version -n --keep-size -p --punch-hole -o --offset -l --length',
  },
  fstrim: {
    source: 'util-linux 2.23.2, sys-utils/fstrim.c',
    options: '-h --help -V --version -o --offset -l --length -m --minimum -v --verbose',
  },
  ionice: {
    source: 'util-linux 2.23.2, schedutils/ionice.c',
    options: '-n --classdata -c --class -h --help -t --ignore -p --pid -V --version',
  },
  ipmitool: {
    source: 'ipmitool 1.8.18, lib/ipmi_main.c',
    options:
      '-4 -6 -A -B -C -D -E -H -I -K -L -N -O -P -R -S -T -U -V -Y -Z -a -b -c -d -e -f -g -h -k -l -m -o -p ' +
      '-s -t -v -y -z',
  },
  journalctl: {
    source: 'systemd 219, src/journal/journalctl.c',
    options: '--no-pager -n --lines -o --output',
    words: 'short-iso',
  },
  iscsiadm: {
    source: 'open-iscsi 2.0.874, usr/iscsiadm.c',
    options:
      '-m --mode -p --portal -T --targetname -I --interface -o --op -t --type -n --name -v --value -H ' +
      '--host -r --sid -R --rescan -P --print -D --discover -l --login -L --loginall -u --logout -U ' +
      '--logoutall -s --stats -k --killiscsid -d --debug -S --show -V --version -h --help -C --submode ' +
      '-a --ip -b --packetsize -c --count -i --interval -x --index -A --portal_type',
  },
  lvchange: {
    source: 'lvm2 2.02.186, tools/command-lines.in',
    options: '-a --activate --config',
  },
  lvs: {
    source: 'lvm2 2.02.186, tools/command-lines.in',
    options: '-o --options --noheadings --units --nosuffix',
  },
  modprobe: {
    source: 'kmod 20, tools/modprobe.c',
    options:
      '-a --all -r --remove --remove-dependencies -R --resolve-alias --first-time -i --ignore-install ' +
      '--ignore-remove -b --use-blacklist -f --force --force-modversion --force-vermagic -D ' +
      '--show-depends -c --showconfig --show-config --show-modversions --dump-modversions -n --dry-run ' +
      '--show -C --config -d --dirname -S --set-version -s --syslog -q --quiet -v --verbose -V ' +
      '--version -h --help',
  },
  mount: {
    source: 'util-linux 2.23.2, sys-utils/mount.c and libmount/src/optmap.c',
    options:
      '-a --all -f --fake -T --fstab -F --fork -h --help -n --no-mtab -r --read-only --ro -v --verbose ' +
      '-V --version -w --read-write --rw -o --options -O --test-opts -p --pass-fd -t --types -U --uuid ' +
      '-L --label -B --bind -M --move -R --rbind -c --no-canonicalize -i --internal-only -l ' +
      '--show-labels --target --source',
    words: 'gfs2',
  },
  multipath: {
    source: 'multipath-tools 0.4.9-136 of XCP-ng, which has the patches of CentOS 7',
    options: '-a -A -d -c -h -l -F -f -M -v -p -b -B -r -i -t -T -q -w -W',
  },
  multipathd: {
    source: 'multipath-tools 0.4.9, multipathd/main.c and cli.c',
    options: '-d -v -k',
    words: 'add del path map reload resize reconfigure show config',
  },
  'nbd-client': {
    source: 'nbd 3.24, nbd-client.c, by getopt_long_only(3)',
    options:
      '-cacertfile -block-size -size -check -connections -disconnect -d -certfile -no-optgo -help ' +
      '-tlshostname -keyfile -list -nonetlink -systemd-mark -nofork -name -persist -preinit -readonly ' +
      '-sdp -swap -timeout -unix -version -enable-tls',
  },
  nice: {
    source: 'coreutils 8.22, src/nice.c',
    options: '-n --adjustment',
  },
  partx: {
    source: 'util-linux 2.23.2, disk-utils/partx.c',
    options:
      '-b --bytes -g --noheadings -r --raw -l --list -s --show -a --add -d --delete -u --update -t ' +
      '--type -n --nr -o --output -P --pairs -h --help -V --version -v --verbose',
  },
  ping: { source: 'iputils 20160308, ping.c', options: '-M -W -c -i -n -q -s' },
  readlink: {
    source: 'coreutils 8.22, src/readlink.c',
    options:
      '-f --canonicalize -e --canonicalize-existing -m --canonicalize-missing -n --no-newline -q --quiet ' +
      '-s --silent -v --verbose --help --version',
  },
  sg_inq: {
    source: 'sg3_utils 1.37, src/sg_inq.c',
    options:
      '--ata --cmddt --descriptors --export --extended --help --hex --id --len --maxlen --new --old ' +
      '--page --raw --vendor --verbose --version --vpd',
  },
  sg_readcap: {
    source: 'sg3_utils 1.37, src/sg_readcap.c',
    options: '--brief --help --hex --lba --long --16 --new --old --pmi --raw --verbose --version',
  },
  sh: {
    source: 'POSIX',
    options: '-c',
  },
  sleep: {
    source: 'coreutils 8.22, src/sleep.c',
    options: '',
  },
  ss: {
    source: 'iproute2 4.11, misc/ss.c',
    options:
      '--numeric --resolve --options --extended --memory --info --processes --bpf --events --dccp --tcp ' +
      '--sctp --udp --raw --unix --all --listening --ipv4 --ipv6 --packet --family --socket --query ' +
      '--summary --diag --filter --version --help --context --contexts --net --kill --no-header',
  },
  systemctl: {
    source: 'systemd 219, src/systemctl/systemctl.c',
    options: '-p --property --no-block -s --signal',
    words:
      'show start stop kill restart try-restart reload enable disable is-active is-system-running status daemon-reload',
  },
  tee: {
    source: 'coreutils 8.22, src/tee.c',
    options: '-a --append -i --ignore-interrupts',
  },
  umount: {
    source: 'util-linux 2.23.2, sys-utils/umount.c',
    options:
      '-a --all -A --all-targets -d --detach-loop --fake -f --force -h --help -i --internal-only -l ' +
      '--lazy -c --no-canonicalize -n --no-mtab -r --read-only -R --recursive -O --test-opts -t --types ' +
      '-v --verbose -V --version',
  },
};

/** Programs of the host that are called only where there are such: those of its firewall, and of dom0's own blktap. */
export const optionalTools = [
  ...['ip6tables-legacy-save', 'ip6tables-save', 'iptables-legacy-save', 'iptables-save', 'lvm', 'nft'],
  ...['ip6tables-legacy-restore', 'ip6tables-restore', 'iptables-legacy-restore', 'iptables-restore'],
  ...['tap-ctl', 'vhd-util', 'xapi-storage-script', 'xenstore-list', 'xenstore-read', 'xl'],
] as const;

/** Programs that the package brings, and those of a host that are newer or dom0's own. */
export const newTools: ReadonlySet<string> = new Set([
  ...['corosync-cfgtool', 'corosync-cmapctl', 'corosync-cpgtool', 'corosync-quorumtool'],
  ...['dlm_tool', 'gfs2_grow', 'fsck.gfs2', 'mkfs.gfs2'],
  ...['gfs2-sr-validate', 'qemu-storage-daemon', ...optionalTools],
]);

/** What a unit file may say to systemd 219, by its sections (src/core/load-fragment-gperf.gperf.m4). */
export const oldDirectives: Readonly<Record<string, string>> = {
  Unit:
    'After AllowIsolate AssertACPower AssertArchitecture AssertCapability AssertDirectoryNotEmpty ' +
    'AssertFileIsExecutable AssertFileNotEmpty AssertFirstBoot AssertHost AssertKernelCommandLine ' +
    'AssertNeedsUpdate AssertNull AssertPathExists AssertPathExistsGlob AssertPathIsDirectory ' +
    'AssertPathIsMountPoint AssertPathIsReadWrite AssertPathIsSymbolicLink AssertSecurity ' +
    'AssertVirtualization Before BindTo BindsTo ConditionACPower ConditionArchitecture ' +
    'ConditionCapability ConditionDirectoryNotEmpty ConditionFileIsExecutable ConditionFileNotEmpty ' +
    'ConditionFirstBoot ConditionHost ConditionKernelCommandLine ConditionNeedsUpdate ConditionNull ' +
    'ConditionPathExists ConditionPathExistsGlob ConditionPathIsDirectory ConditionPathIsMountPoint ' +
    'ConditionPathIsReadWrite ConditionPathIsSymbolicLink ConditionSecurity ConditionVirtualization ' +
    'Conflicts DefaultDependencies Description Documentation IgnoreOnIsolate IgnoreOnSnapshot ' +
    'JobTimeoutAction JobTimeoutRebootArgument JobTimeoutSec JoinsNamespaceOf OnFailure ' +
    'OnFailureIsolate OnFailureJobMode PartOf PropagateReloadFrom PropagateReloadTo ' +
    'PropagatesReloadTo RefuseManualStart RefuseManualStop ReloadPropagatedFrom Requires ' +
    'RequiresMountsFor RequiresOverridable Requisite RequisiteOverridable SourcePath StopWhenUnneeded ' +
    'Wants',
  Service:
    'BlockIOAccounting BlockIODeviceWeight BlockIOReadBandwidth BlockIOWeight BlockIOWriteBandwidth ' +
    'BusName CPUAccounting CPUAffinity CPUQuota CPUSchedulingPolicy CPUSchedulingPriority ' +
    'CPUSchedulingResetOnFork CPUShares Capabilities CapabilityBoundingSet Delegate DeviceAllow ' +
    'DevicePolicy Environment EnvironmentFile ExecReload ExecStart ExecStartPost ExecStartPre ' +
    'ExecStop ExecStopPost FailureAction FileDescriptorStoreMax Group GuessMainPID IOSchedulingClass ' +
    'IOSchedulingPriority IgnoreSIGPIPE InaccessibleDirectories KillMode KillSignal LimitAS LimitCORE ' +
    'LimitCPU LimitDATA LimitFSIZE LimitLOCKS LimitMEMLOCK LimitMSGQUEUE LimitNICE LimitNOFILE ' +
    'LimitNPROC LimitRSS LimitRTPRIO LimitRTTIME LimitSIGPENDING LimitSTACK MemoryAccounting ' +
    'MemoryLimit MountFlags Nice NoNewPrivileges NonBlocking NotifyAccess OOMScoreAdjust PIDFile ' +
    'PermissionsStartOnly Personality PrivateDevices PrivateNetwork PrivateTmp ProtectHome ' +
    'ProtectSystem ReadOnlyDirectories ReadWriteDirectories RebootArgument RemainAfterExit Restart ' +
    'RestartForceExitStatus RestartPreventExitStatus RestartSec RestrictAddressFamilies RootDirectory ' +
    'RootDirectoryStartOnly RuntimeDirectory RuntimeDirectoryMode SecureBits SendSIGHUP SendSIGKILL ' +
    'Slice Sockets StandardError StandardInput StandardOutput StartLimitAction StartLimitBurst ' +
    'StartLimitInterval StartupBlockIOWeight StartupCPUShares SuccessExitStatus SupplementaryGroups ' +
    'SysVStartPriority SyslogFacility SyslogIdentifier SyslogLevel SyslogLevelPrefix ' +
    'SystemCallArchitectures SystemCallErrorNumber TTYPath TTYReset TTYVHangup TTYVTDisallocate ' +
    'TimeoutSec TimeoutStartSec TimeoutStopSec TimerSlackNSec Type UMask User UtmpIdentifier ' +
    'WatchdogSec WorkingDirectory',
  Mount:
    'BlockIOAccounting BlockIODeviceWeight BlockIOReadBandwidth BlockIOWeight BlockIOWriteBandwidth ' +
    'CPUAccounting CPUAffinity CPUQuota CPUSchedulingPolicy CPUSchedulingPriority ' +
    'CPUSchedulingResetOnFork CPUShares Capabilities CapabilityBoundingSet Delegate DeviceAllow ' +
    'DevicePolicy DirectoryMode Environment EnvironmentFile Group IOSchedulingClass ' +
    'IOSchedulingPriority IgnoreSIGPIPE InaccessibleDirectories KillMode KillSignal LimitAS LimitCORE ' +
    'LimitCPU LimitDATA LimitFSIZE LimitLOCKS LimitMEMLOCK LimitMSGQUEUE LimitNICE LimitNOFILE ' +
    'LimitNPROC LimitRSS LimitRTPRIO LimitRTTIME LimitSIGPENDING LimitSTACK MemoryAccounting ' +
    'MemoryLimit MountFlags Nice NoNewPrivileges OOMScoreAdjust Options Personality PrivateDevices ' +
    'PrivateNetwork PrivateTmp ProtectHome ProtectSystem ReadOnlyDirectories ReadWriteDirectories ' +
    'RestrictAddressFamilies RootDirectory RuntimeDirectory RuntimeDirectoryMode SecureBits ' +
    'SendSIGHUP SendSIGKILL Slice SloppyOptions StandardError StandardInput StandardOutput ' +
    'StartupBlockIOWeight StartupCPUShares SupplementaryGroups SyslogFacility SyslogIdentifier ' +
    'SyslogLevel SyslogLevelPrefix SystemCallArchitectures SystemCallErrorNumber TTYPath TTYReset ' +
    'TTYVHangup TTYVTDisallocate TimeoutSec TimerSlackNSec Type UMask User UtmpIdentifier What Where ' +
    'WorkingDirectory',
  Timer:
    'AccuracySec OnActiveSec OnBootSec OnCalendar OnStartupSec OnUnitActiveSec OnUnitInactiveSec ' +
    'Persistent Unit WakeSystem',
  Install: 'Alias Also DefaultInstance RequiredBy WantedBy',
};

/**
 * What a transient scope may have in systemd 219 (bus_unit_set_transient_property in src/core/dbus-unit.c, and
 * src/core/dbus-scope.c).
 */
export const oldScopeProperties =
  'Description DefaultDependencies Slice Requires Requisite Wants BindsTo Conflicts Before After OnFailure PartOf PIDs ' +
  'Controller TimeoutStopUSec';
