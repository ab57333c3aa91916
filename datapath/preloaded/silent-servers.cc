// Closes connections to servers that do not answer. A disk's process is a client of the servers that it
// copies the disk to. QEMU waits for their answers without a limit, and writes of the disk's guest wait, too.
// When the connection is closed, QEMU assumes that the server has ended.
#include <errno.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "disk-limits.h"
#include "own-wake-ups.h"
#include "waiting.h"

namespace {

// Checks, one per second, after which a silent server is cut off. This is shorter than the time that a call
// waits for the process, because the process may wait for the server. There are no checks while the process
// is stopped.
constexpr int kMaxSilence = 20;
constexpr timespec kCheckInterval = {1, 0};
constexpr int kServers = 16;
constexpr int kBuffer = 64 << 20;

struct Server {
  bool is_used;
  int descriptor;
  // Whether the server has received something since its last message.
  bool owes;
  int silence;
};

pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
Server servers[kServers] = {};
// Read without the mutex, because most messages belong to the disk's own clients.
int count = 0;
bool is_watched = false;

void* Watch(void*) {
  for (bool is_needed = true; is_needed;) {
    nanosleep(&kCheckInterval, nullptr);
    pthread_mutex_lock(&mutex);
    for (Server& server : servers) {
      if (!server.is_used || !server.owes || ++server.silence < kMaxSilence) continue;
      shutdown(server.descriptor, SHUT_RDWR);
      // QEMU may wait until it can send more. If the send buffer is full, the kernel does not wake QEMU
      // without this.
      setsockopt(server.descriptor, SOL_SOCKET, SO_SNDBUFFORCE, &kBuffer, sizeof kBuffer);
      server.owes = false;
    }
    is_needed = is_watched = count > 0;
    pthread_mutex_unlock(&mutex);
  }
  return nullptr;
}

void Add(int descriptor) {
  pthread_mutex_lock(&mutex);
  for (Server& server : servers) {
    if (server.is_used) continue;
    // The server must greet first.
    server = {true, descriptor, true, 0};
    __atomic_add_fetch(&count, 1, __ATOMIC_RELAXED);
    break;
  }
  if (!is_watched) is_watched = StartThread(Watch);
  pthread_mutex_unlock(&mutex);
}

template <typename Change>
void IfServer(int descriptor, Change change) {
  if (__atomic_load_n(&count, __ATOMIC_RELAXED) == 0) return;
  pthread_mutex_lock(&mutex);
  for (Server& server : servers) {
    if (server.is_used && server.descriptor == descriptor) change(server);
  }
  pthread_mutex_unlock(&mutex);
}

bool IsStream(int descriptor) {
  int type = 0;
  socklen_t length = sizeof type;
  return getsockopt(descriptor, SOL_SOCKET, SO_TYPE, &type, &length) == 0 && type == SOCK_STREAM;
}

}  // namespace

#define EXPORT extern "C" __attribute__((visibility("default")))

// libiscsi restores lost connections itself. Its connect does not block, so its connections are not watched.
EXPORT int connect(int descriptor, const sockaddr* address, socklen_t length) {
  const int result = static_cast<int>(syscall(SYS_connect, descriptor, address, length));
  if (result == 0 && IsStream(descriptor)) Add(descriptor);
  return result;
}

EXPORT ssize_t sendmsg(int descriptor, const msghdr* message, int flags) {
  const ssize_t result = syscall(SYS_sendmsg, descriptor, message, flags);
  if (result > 0) {
    IfServer(descriptor, [](Server& server) {
      if (!server.owes) server.silence = 0;
      server.owes = true;
    });
  }
  return result;
}

EXPORT ssize_t recvmsg(int descriptor, msghdr* message, int flags) {
  if (IsTooEarly(descriptor, message)) {
    errno = EAGAIN;
    return -1;
  }
  const ssize_t result = syscall(SYS_recvmsg, descriptor, message, flags);
  CountRequest(message, result);
  if (result > 0) IfServer(descriptor, [](Server& server) { server.owes = false; });
  return result;
}

// Forget the server before another connection can get its descriptor.
EXPORT int close(int descriptor) {
  IfServer(descriptor, [](Server& server) {
    server.is_used = false;
    __atomic_sub_fetch(&count, 1, __ATOMIC_RELAXED);
  });
  ForgetWakeUps(descriptor);
  return static_cast<int>(syscall(SYS_close, descriptor));
}
