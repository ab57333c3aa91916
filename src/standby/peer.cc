#include "peer.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <string>

ucred Peer(int connection) {
  ucred credentials = {0, static_cast<uid_t>(-1), static_cast<gid_t>(-1)};
  socklen_t length = sizeof credentials;
  getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &credentials, &length);
  return credentials;
}

namespace {

// The letter of a process's state, as in ps(1). A process that does not exist has X.
char StateOf(pid_t pid) {
  char text[512] = {};
  const int fd = open(("/proc/" + std::to_string(pid) + "/stat").c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 'X';
  const ssize_t length = read(fd, text, sizeof text - 1);
  close(fd);
  // proc(5): the state follows the name in brackets, and the name can contain brackets, too.
  const char* const end = length > 0 ? strrchr(text, ')') : nullptr;
  return end == nullptr ? 'X' : end[2];
}

}  // namespace

bool IsRunning(pid_t pid) {
  return strchr("TZX", StateOf(pid)) == nullptr;
}

bool WantsProcessor(pid_t pid) {
  return StateOf(pid) == 'R';
}
