// Passes a call to a standing-by process (stand-by.ts), instead of starting a new one:
//
//   relay BUNDLE LAUNCHER ENTRY [ARGUMENT...]
//   relay --keep BUNDLE      keeps such processes (keeper.cc); started by the first call
//
// If no process takes the call, the relay runs LAUNCHER with GFS2_SR_COLD=1, which starts a process for this
// call. If the process ended without an answer, it runs LAUNCHER with GFS2_SR_ENDED=STATUS.
//
// The relay receives two messages over the socket: the ID of the process that takes the call, and then the
// exit code. It sends the standard streams with a request: the priority, the entry and its arguments, each
// with a zero byte at its end.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "circumstances.h"
#include "clock.h"
#include "keeper.h"
#include "load.h"
#include "peer.h"

namespace {

// Milliseconds between two checks of the keeper, and the maximum wait for it. The maximum is long, because a
// busy keeper only has other callers before us. Starting a process for each call would then take even longer.
constexpr int kCheckInterval = 50;
constexpr long kLimit = 10'000;
// The maximum wait while the processors are busy. A process for each waiting call would add to their load,
// and would answer later than the keeper's processes.
constexpr long kBusyLimit = 80'000;
// A pause between two checks adds up to a tenth.
static_assert(kBusyLimit + kBusyLimit / 10 < kStartLimit, "A caller must give up before the keeper does");
constexpr int kQueue = 4096;
constexpr int kStreams = 3;

volatile sig_atomic_t signalled = 0;
volatile pid_t taker = 0;

void Forward(int number) {
  signalled = number;
  if (taker > 0) kill(taker, SIGTERM);
}

// Replaces this process by the launcher, with the arguments after the entry's name.
[[noreturn]] void Run(const char* launcher, char** entry, const char* name, const char* value) {
  setenv(name, value, 1);
  std::vector<char*> words = {const_cast<char*>("sh"), const_cast<char*>(launcher)};
  do words.push_back(*++entry);
  while (*entry != nullptr);
  execv("/bin/sh", words.data());
  _exit(127);
}

// Closes all descriptors from `first` on. close_range(2) needs Linux 5.9.
void CloseFrom(int first) {
  DIR* const folder = opendir("/proc/self/fd");
  if (folder == nullptr) _exit(127);
  std::vector<int> open;
  while (const dirent* entry = readdir(folder)) open.push_back(atoi(entry->d_name));
  closedir(folder);
  for (const int descriptor : open) {
    if (descriptor >= first) close(descriptor);
  }
}

struct Address {
  // Only this user can write to the folder. So no other user can take a name in it, or fill the queue of a
  // socket.
  std::string folder;
  sockaddr_un name;
};

// Calls under the same conditions get the same address. The launcher has checked that the parent folder
// exists.
Address AddressOf(const char* bundle) {
  // FNV-1a.
  uint64_t hash = 0xcbf29ce484222325;
  for (const char each : Circumstances(bundle)) hash = (hash ^ static_cast<unsigned char>(each)) * 0x100000001b3;
  const char* const run = getenv("GFS2_SR_RUN_DIR");
  Address address = {std::string(run != nullptr ? run : "/run/gfs2-iscsi-sr") + "/standby", {}};
  address.name.sun_family = AF_UNIX;
  char* const path = address.name.sun_path;
  const int length =
      snprintf(path, sizeof address.name.sun_path, "%s/%016llx", address.folder.c_str(), static_cast<unsigned long long>(hash));
  if (length >= static_cast<int>(sizeof address.name.sun_path)) path[0] = 0;
  return address;
}

// Opens and locks the folder, so that only one call starts a keeper. Returns -1 if another call has the lock,
// or if another user can write to the folder.
int Lock(const std::string& folder) {
  mkdir(folder.c_str(), 0700);
  const int lock = open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  struct stat status = {};
  if (lock >= 0 && fstat(lock, &status) == 0 && status.st_uid == geteuid() && (status.st_mode & 077) == 0 &&
      flock(lock, LOCK_EX | LOCK_NB) == 0) {
    return lock;
  }
  close(lock);
  return -1;
}

// Starts a keeper as a child of init, and waits until callers can connect. Until then, the keeper shares the
// lock of this call.
void StartKeeper(const sockaddr_un& name, const char* bundle) {
  // Remove the socket of a killed keeper.
  unlink(name.sun_path);
  const int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  // The keeper closes this pipe when it listens.
  int ready[2];
  if (listener < 0 || bind(listener, reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0 ||
      pipe2(ready, O_CLOEXEC) != 0) {
    close(listener);
    return;
  }
  const pid_t child = fork();
  if (child == 0) {
    if (fork() != 0) _exit(0);
    setsid();
    // The keeper gets the normal priority, because calls with that priority will also wait for it.
    if (getpriority(PRIO_PROCESS, 0) > 0) setpriority(PRIO_PROCESS, 0, 0);
    // Call listen in this process, because callers see its credentials at the other end.
    listen(listener, kQueue);
    const int nothing = open("/dev/null", O_RDWR);
    for (int stream = 0; stream < kStreams; ++stream) dup2(nothing, stream);
    dup2(listener, kListener);
    fcntl(kListener, F_SETFD, 0);
    CloseFrom(kListener + 1);
    std::vector<std::string> variables = RelevantVariables();
    std::vector<char*> environment;
    for (std::string& each : variables) environment.push_back(each.data());
    environment.push_back(nullptr);
    const char* words[] = {"gfs2-sr-standby", "--keep", bundle, nullptr};
    if (chdir("/") == 0) execve("/proc/self/exe", const_cast<char**>(words), environment.data());
    _exit(127);
  }
  close(listener);
  close(ready[1]);
  if (child > 0) waitpid(child, nullptr, 0);
  pollfd waiting = {ready[0], POLLIN, 0};
  poll(&waiting, 1, kLimit);
  close(ready[0]);
}

// Whether the folder is missing or belongs to this user. In a folder of another user, that user could own the
// socket.
bool IsOwn(const std::string& folder) {
  struct stat status = {};
  return lstat(folder.c_str(), &status) != 0 || (S_ISDIR(status.st_mode) && status.st_uid == geteuid());
}

int Connect(const sockaddr_un& name) {
  const int connection = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
  const timeval limit = {kLimit / 1000, 0};
  setsockopt(connection, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  if (connect(connection, reinterpret_cast<const sockaddr*>(&name), sizeof name) == 0) return connection;
  const int error = errno;
  close(connection);
  errno = error;
  return -1;
}

bool IsAbsent(int error) {
  return error == ECONNREFUSED || error == ENOENT;
}

// Connects to the keeper, and starts it if necessary. Returns -1 on failure.
int Reach(const Address& address, const char* bundle) {
  if (address.name.sun_path[0] == 0 || !IsOwn(address.folder)) return -1;
  for (const long end = Now() + kCheckInterval; Now() < end && signalled == 0; usleep(200)) {
    int connection = Connect(address.name);
    if (connection >= 0 || !IsAbsent(errno)) return connection;
    const int lock = Lock(address.folder);
    if (lock < 0) continue;
    // Another call may have started the keeper just now.
    connection = Connect(address.name);
    if (connection < 0 && IsAbsent(errno)) {
      StartKeeper(address.name, bundle);
      // On a busy host, the start can take longer than the limit of this loop.
      connection = Connect(address.name);
    }
    close(lock);
    if (connection >= 0) return connection;
  }
  return -1;
}

enum class Received { kMessage, kNothing, kEnd };

template <typename Message>
Received Receive(int connection, int milliseconds, Message& message) {
  pollfd waiting = {connection, POLLIN, 0};
  const int ready = poll(&waiting, 1, milliseconds);
  if (ready == 0 || (ready < 0 && errno == EINTR)) return Received::kNothing;
  return recv(connection, &message, sizeof message, 0) == sizeof message ? Received::kMessage : Received::kEnd;
}

// Waits until a process has taken this caller, and returns its ID. Returns 0 if no process does, and -1 if
// the connection was closed because that process was killed. The limits count from `begun`.
pid_t WaitForTaker(int connection, long begun) {
  const pid_t keeper = Peer(connection).pid;
  for (long waited = Now() - begun; signalled == 0; waited = Now() - begun) {
    if (waited >= kBusyLimit || (waited >= kLimit && !ProcessorsAreBusy())) break;
    int32_t number = 0;
    // The pauses grow, so that a long queue costs little.
    switch (Receive(connection, std::max(kCheckInterval, static_cast<int>(waited / 10)), number)) {
      case Received::kMessage:
        return number;
      case Received::kEnd:
        return -1;
      case Received::kNothing:
        if (!IsRunning(keeper)) return 0;
    }
  }
  return 0;
}

bool HandOver(int connection, char** arguments) {
  std::string request = std::to_string(getpriority(PRIO_PROCESS, 0)) + '\0';
  for (char** each = arguments; *each != nullptr; ++each) request.append(*each).push_back('\0');
  iovec data = {request.data(), request.size()};
  int streams[kStreams];
  for (int stream = 0; stream < kStreams; ++stream) {
    const bool open = fcntl(stream, F_GETFD) >= 0;
    streams[stream] = open ? stream : ::open("/dev/null", O_RDWR);
  }
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof streams)] = {};
  msghdr message = {};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;
  cmsghdr* header = CMSG_FIRSTHDR(&message);
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_RIGHTS;
  header->cmsg_len = CMSG_LEN(sizeof streams);
  memcpy(CMSG_DATA(header), streams, sizeof streams);
  return sendmsg(connection, &message, MSG_NOSIGNAL) == static_cast<ssize_t>(request.size());
}

// Waits for the exit code of a call that a process has taken. If the process ended without one, returns 128
// plus the number of a signal.
int WaitForEnd(int connection, pid_t process) {
  taker = process;
  if (signalled != 0) kill(process, SIGTERM);
  unsigned char code = 0;
  Received received = Received::kNothing;
  while (received == Received::kNothing) received = Receive(connection, -1, code);
  // The process may take another call from now on, so it must get no more signals from here.
  taker = 0;
  if (received == Received::kMessage) return code;
  return 128 + (signalled == 0 ? SIGKILL : SIGTERM);
}

// Passes the call to a process. Returns as WaitForEnd, or -1 if no process takes the call.
int Relay(const char* bundle, char** entry) {
  const Address address = AddressOf(bundle);
  const long begun = Now();
  for (int attempt = 0; attempt < 2; ++attempt) {
    const int connection = Reach(address, bundle);
    if (connection < 0 || Peer(connection).uid != geteuid()) return -1;
    const pid_t process = WaitForTaker(connection, begun);
    if (process == 0) return -1;
    if (process > 0 && HandOver(connection, entry)) return WaitForEnd(connection, process);
    close(connection);
  }
  return -1;
}

}  // namespace

int main(int count, char** arguments) {
  if (count == 3 && strcmp(arguments[1], "--keep") == 0) {
    Keep(arguments[2]);
    return 0;
  }
  if (count < 4) return 127;
  struct sigaction action = {};
  action.sa_handler = Forward;
  for (const int number : {SIGTERM, SIGINT, SIGHUP}) sigaction(number, &action, nullptr);

  const char* const launcher = arguments[2];
  char** const entry = arguments + 3;
  const int code = Relay(arguments[1], entry);
  if (code >= 0 && code <= 2) return code;
  if (code < 0 && signalled == 0) Run(launcher, entry, "GFS2_SR_COLD", "1");
  Run(launcher, entry, "GFS2_SR_ENDED", std::to_string(code < 0 ? 128 + SIGTERM : code).c_str());
}
