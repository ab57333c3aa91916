{
  # Everything native in one build: the initiator addon (its own package under
  # native/) and the system calls that Node lacks.
  "targets": [
    {
      "target_name": "all_addons",
      "type": "none",
      "dependencies": ["native/binding.gyp:iscsi_initiator", "posix", "loop", "group", "relay", "bound-command", "scsi-command", "follow-kernel-log", "ha-script", "start", "take-connection", "check-flushes", "wait_for_space", "flush_lun", "keep_label", "kill_only_when_sure"]
    },
    {
      "target_name": "posix",
      "sources": ["src/posix/deadline.cc", "src/posix/posix.cc", "src/posix/sockets.cc", "src/posix/standby.cc"],
      "defines": ["NAPI_VERSION=9"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-fvisibility=hidden"]
    },
    {
      # A program that any dom0 can start, whatever its C library.
      "target_name": "relay",
      "type": "executable",
      "sources": ["src/standby/circumstances.cc", "src/standby/keeper.cc", "src/standby/load.cc", "src/standby/peer.cc", "src/standby/relay.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "bound-command",
      "type": "executable",
      "sources": ["src/commands/bound-command.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "scsi-command",
      "type": "executable",
      "sources": ["cluster/reservations/scsi-command.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "follow-kernel-log",
      "type": "executable",
      "sources": ["cluster/monitor/follow-kernel-log.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "ha-script",
      "type": "executable",
      "sources": ["cluster/ha/script.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "start",
      "type": "executable",
      "sources": ["packaging/carried/start.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "take-connection",
      "type": "executable",
      "sources": ["datapath/nbd/take-connection.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "check-flushes",
      "type": "executable",
      "sources": ["datapath/loop/check-flushes.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-Os"],
      "ldflags": ["-static", "-s"]
    },
    {
      "target_name": "loop",
      "sources": ["datapath/loop/loop.cc"],
      "defines": ["NAPI_VERSION=9"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-fvisibility=hidden"]
    },
    {
      "target_name": "group",
      "sources": ["cluster/group/group.cc", "cluster/group/libcpg.cc", "cluster/group/membership.cc"],
      "defines": ["NAPI_VERSION=9"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-fvisibility=hidden"],
      # Its threads may be in it for as long as the process is there.
      "ldflags": ["-Wl,-z,nodelete"]
    },
    {
      # Loaded into the processes that serve disks. tapdisk has the host's C library, whose threads are a library of their
      # own where it is old.
      "target_name": "wait_for_space",
      "type": "shared_library",
      "product_prefix": "",
      "product_dir": "<(PRODUCT_DIR)",
      "sources": [
        "datapath/preloaded/calls.cc",
        "datapath/preloaded/disk-limits.cc",
        "datapath/preloaded/early-release.cc",
        "datapath/preloaded/hang-up.cc",
        "datapath/preloaded/native-io.cc",
        "datapath/preloaded/own-wake-ups.cc",
        "datapath/preloaded/silent-servers.cc",
        "datapath/preloaded/waiting.cc"
      ],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-fvisibility=hidden"],
      "ldflags": ["-nodefaultlibs", "-Wl,--no-as-needed"],
      "libraries": ["-l:libpthread.so.0", "-lc"]
    },
    {
      # Loaded into all processes that write to an SR.
      "target_name": "flush_lun",
      "type": "shared_library",
      "product_prefix": "",
      "product_dir": "<(PRODUCT_DIR)",
      "sources": ["src/posix/flush-lun.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-fvisibility=hidden"],
      "ldflags": ["-nodefaultlibs"],
      "libraries": ["-lc"]
    },
    {
      # Loaded into fsck.gfs2.
      "target_name": "keep_label",
      "type": "shared_library",
      "product_prefix": "",
      "product_dir": "<(PRODUCT_DIR)",
      "sources": ["volume/providers/lun/keep-label.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-fvisibility=hidden"],
      "ldflags": ["-nodefaultlibs"],
      "libraries": ["-lc"]
    },
    {
      # Loaded into dlm_controld, and into the programs of the host that its unit starts.
      "target_name": "kill_only_when_sure",
      "type": "shared_library",
      "product_prefix": "",
      "product_dir": "<(PRODUCT_DIR)",
      "sources": ["cluster/guard/kill-only-when-sure.cc"],
      "cflags": ["-Wall", "-Wextra", "-Werror", "-fvisibility=hidden"],
      "ldflags": ["-nodefaultlibs", "-Wl,--no-as-needed"],
      "libraries": ["-l:libdl.so.2", "-lc"]
    }
  ]
}
