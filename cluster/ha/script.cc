// All scripts of the cluster stack. Passes its name and its argument to the monitor (script-socket.ts), and prints the answer.
//
// It waits for a monitor that restarts, because xapi stops its failover after one failed query. On a host with a lease, the
// watchdog limits that wait.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

namespace {

// Exit codes of xapi (xha_errno.ml).
constexpr int kInvalidParameter = 1;
constexpr int kTransientError = 3;
constexpr int kNotStarted = 14;
// A host without a lease waits for 30 s.
constexpr int kTries = 150;
constexpr useconds_t kPause = 200'000;

char answer[1 << 16];

// Returns whether the monitor has sent a whole answer.
bool Ask(const sockaddr_un& address, const char* request) {
  const int monitor = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  size_t length = 0;
  if (connect(monitor, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 &&
      send(monitor, request, strlen(request), MSG_NOSIGNAL) > 0 && shutdown(monitor, SHUT_WR) == 0) {
    for (ssize_t count; (count = read(monitor, answer + length, sizeof answer - length)) > 0;) {
      length += static_cast<size_t>(count);
    }
  }
  close(monitor);
  return length > 2 && answer[length - 1] == '\0';
}

template <size_t size>
bool Join(char (&result)[size], const char* first, const char* separator, const char* second) {
  return static_cast<size_t>(snprintf(result, size, "%s%s%s", first, separator, second)) < size;
}

int Fail(const char* name, int code, const char* sentence) {
  fprintf(stderr, "%s: %s\n", name, sentence);
  return code;
}

}  // namespace

int main(int argc, char** argv) {
  const char* name = argc > 0 ? basename(argv[0]) : "";
  const auto is = [name](const char* script) { return strcmp(name, script) == 0; };
  const char* folder = getenv("GFS2_SR_RUN_DIR");
  if (folder == nullptr) folder = "/run/gfs2-iscsi-sr";
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  char lease[sizeof address.sun_path];
  char request[100];
  if (argc > 2 || !Join(request, name, argc == 2 ? " " : "", argc == 2 ? argv[1] : "") ||
      !Join(address.sun_path, folder, "/", "ha.socket") || !Join(lease, folder, "/", "ha-lease")) {
    return Fail(name, kInvalidParameter, "The cluster stack gfs2-sr has no such script or argument.");
  }
  if (geteuid() != 0) return Fail(name, kInvalidParameter, "Only root can ask the cluster. Run it as root.");

  for (int tries = 0; !Ask(address, request); usleep(kPause)) {
    if (access(lease, F_OK) == 0) continue;
    if (is("ha_query_liveset") || is("ha_disarm_fencing") || is("ha_propose_master")) {
      return Fail(name, kNotStarted, "High availability does not run on this host.");
    }
    if (++tries < kTries) continue;
    // xapi would reset the host after a failure of ha_set_excluded. No decision of the cluster depends on that mark.
    const int code = is("ha_set_excluded") ? 0 : is("ha_stop_daemon") ? kNotStarted : kTransientError;
    return Fail(name, code, "gfs2-sr-pool.service does not run on this host; run: gfs2-sr pool enable");
  }

  char* space = nullptr;
  const int code = static_cast<int>(strtol(answer, &space, 10));
  if (code != 0) return Fail(name, code, space + 1);
  if (space[1] != '\0') puts(space + 1);
  return fflush(stdout) == 0 ? 0 : kTransientError;
}
