// Loaded into dlm_controld. When hosts that had lost each other meet again, it has corosync end on those that its own host went
// on without. A host that had only stood still believes that of all others, and would end healthy ones: it does not see that its
// quorum was gone. So the monitor of this host is asked first, which does.
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "../../src/posix/old-glibc.h"

MOVED_INTO_LIBC(dlsym);

namespace {

constexpr char kMonitor[] = "/run/gfs2-iscsi-sr/monitor.socket";
constexpr char kRequest[] = "{\"call\":\"doubt\"}";
constexpr char kNone[] = "{\"value\":false}";
// It waits for the other hosts' monitors for 30 s.
constexpr int kPatience = 40'000;
constexpr int kDone = 1;  // CS_OK

// Whether this host may have been lost to the others shortly before; false where no monitor runs.
bool IsInDoubt() {
  const int monitor = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  memcpy(address.sun_path, kMonitor, sizeof kMonitor);
  if (connect(monitor, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    close(monitor);
    return false;
  }
  char answer[sizeof kNone] = "";
  size_t length = 0;
  if (write(monitor, kRequest, strlen(kRequest)) > 0 && shutdown(monitor, SHUT_WR) == 0) {
    pollfd readable = {monitor, POLLIN, 0};
    while (length < strlen(kNone) && TEMP_FAILURE_RETRY(poll(&readable, 1, kPatience)) > 0) {
      const ssize_t count = read(monitor, answer + length, strlen(kNone) - length);
      if (count <= 0) break;
      length += static_cast<size_t>(count);
    }
  }
  close(monitor);
  return strcmp(answer, kNone) != 0;
}

}  // namespace

// Of libcfg (corosync/cfg.h).
extern "C" __attribute__((visibility("default"))) int corosync_cfg_kill_node(uint64_t handle, unsigned node,
                                                                             const char* reason) {
  if (IsInDoubt()) {
    fprintf(stderr, "node %u is left alone: this host may have been lost itself\n", node);
    return kDone;
  }
  using Kill = int (*)(uint64_t, unsigned, const char*);
  const Kill kill = reinterpret_cast<Kill>(dlsym(RTLD_NEXT, "corosync_cfg_kill_node"));
  return kill == nullptr ? 0 : kill(handle, node, reason);
}
