// Ends the connections of a disk's clients on request, also while the main thread hangs in its storage. The kernel
// cannot disconnect an NBD device while a request waits for room in its socket. paths.ts names the files.
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "waiting.h"

namespace {

// QEMU has a few descriptors for each image of a chain.
constexpr int kDescriptors = 1024;

char request[PATH_MAX];
char answer[PATH_MAX];
char server[PATH_MAX];

bool IsClient(int descriptor) {
  sockaddr_un address = {};
  socklen_t length = sizeof address;
  int is_listening = 1;
  socklen_t size = sizeof is_listening;
  return getsockname(descriptor, reinterpret_cast<sockaddr*>(&address), &length) == 0 &&
         address.sun_family == AF_UNIX && strncmp(address.sun_path, server, sizeof address.sun_path) == 0 &&
         getsockopt(descriptor, SOL_SOCKET, SO_ACCEPTCONN, &is_listening, &size) == 0 && is_listening == 0;
}

void* AwaitRequest(void*) {
  // This blocks until another process opens the pipe.
  const int pipe = open(request, O_RDONLY | O_CLOEXEC);
  if (pipe < 0) return nullptr;
  for (int descriptor = 0; descriptor < kDescriptors; descriptor++) {
    if (IsClient(descriptor)) shutdown(descriptor, SHUT_RDWR);
  }
  rename(request, answer);
  close(pipe);
  return nullptr;
}

__attribute__((constructor)) void Start() {
  const char* const folder = getenv("GFS2_SR_DISK_FOLDER");
  if (folder == nullptr) return;
  snprintf(request, sizeof request, "%s/hang-up", folder);
  snprintf(answer, sizeof answer, "%s/hung-up", folder);
  snprintf(server, sizeof server, "%s/nbd", folder);
  // glibc 2.17 has no symbol for mknod.
  syscall(SYS_mknodat, AT_FDCWD, request, S_IFIFO | 0600, 0);
  StartThread(AwaitRequest);
}

}  // namespace
