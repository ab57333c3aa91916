// A request that would exceed the disk's limits stays in its socket until its turn. disks/limits.ts writes the files.
//
// QEMU's own throttle node counts a discard as written bytes, so an fstrim would stall the guest for minutes.
#include "disk-limits.h"

#include <endian.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "own-wake-ups.h"

namespace {

// The header of a request (doc/proto.md of NBD). QEMU reads each header by a call of its own.
struct __attribute__((packed)) Request {
  uint32_t magic;
  uint16_t flags;
  uint16_t type;
  uint64_t cookie;
  uint64_t offset;
  uint32_t length;
  // Only the extended form has this field. It is the low half of the length there.
  uint32_t extended_length;
};
constexpr uint32_t kMagic = 0x25609513, kExtendedMagic = 0x21e41c71;
constexpr size_t kShortHeader = 28;
constexpr uint16_t kRead = 0, kWrite = 1;

constexpr int64_t kSecond = 1'000'000'000;
// The time between two reads of the files. A disk that was idle may also catch up on this much time at once.
constexpr int64_t kInterval = kSecond / 10;
// Further clients still wait for their turns, but keep a processor busy.
constexpr int kClients = 64;

char limits_file[PATH_MAX], lifted_file[PATH_MAX];

// One kind of limit.
struct Pace {
  // For each second; 0 for no limit.
  int64_t limit;
  // The time at which the requests so far are paid for.
  int64_t due;

  void Set(int64_t value) {
    if (value != limit) *this = {value, 0};
  }

  void Count(int64_t amount, int64_t now) {
    if (limit > 0) due = (due > now - kInterval ? due : now - kInterval) + amount * kSecond / limit;
  }
};

// One thread serves all clients. Other threads poll, too, and must not see its state.
__attribute__((tls_model("initial-exec"))) __thread struct {
  Pace requests, bytes;
  int64_t next_read;
  // The sockets in which a request waits, and until when.
  int held[kClients];
  int held_count;
  int64_t held_until;
} state;

// The default is the clock of /proc/uptime.
int64_t Now(clockid_t clock = CLOCK_BOOTTIME) {
  timespec now;
  clock_gettime(clock, &now);
  return now.tv_sec * kSecond + now.tv_nsec;
}

bool ReadNumbers(const char* file, int64_t (&numbers)[2]) {
  const int descriptor = open(file, O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return false;
  char text[64] = "";
  const long length = syscall(SYS_read, descriptor, text, sizeof text - 1);
  close(descriptor);
  char* next = text;
  for (int64_t& number : numbers) number = strtoll(next, &next, 10);
  return length > 0;
}

void ReadLimits() {
  // Disks without limits pay only for this clock, which needs no system call, also under Xen.
  const int64_t now = Now(CLOCK_MONOTONIC_COARSE);
  if (now < state.next_read) return;
  state.next_read = now + kInterval;
  int64_t limits[2], lifted[2];
  if (!ReadNumbers(limits_file, limits)) return;
  const bool is_lifted = ReadNumbers(lifted_file, lifted) && Now() / kSecond < lifted[0];
  state.requests.Set(is_lifted ? 0 : limits[0]);
  state.bytes.Set(is_lifted ? 0 : limits[1]);
}

size_t HeaderSize(const msghdr* message) {
  const size_t size = limits_file[0] != 0 && message->msg_iovlen == 1 ? message->msg_iov->iov_len : 0;
  return size == kShortHeader || size == sizeof(Request) ? size : 0;
}

bool IsRequest(const Request& request, ssize_t length) {
  return (length == kShortHeader && be32toh(request.magic) == kMagic) ||
         (length == sizeof request && be32toh(request.magic) == kExtendedMagic);
}

bool IsHeld(int descriptor) {
  for (int index = 0; index < state.held_count; index++) {
    if (state.held[index] == descriptor) return true;
  }
  return false;
}

__attribute__((constructor)) void Start() {
  const char* const folder = getenv("GFS2_SR_DISK_FOLDER");
  if (folder == nullptr) return;
  snprintf(limits_file, sizeof limits_file, "%s/limits", folder);
  snprintf(lifted_file, sizeof lifted_file, "%s/lifted", folder);
}

}  // namespace

bool IsTooEarly(int descriptor, const msghdr* message) {
  const size_t size = HeaderSize(message);
  if (size == 0) return false;
  ReadLimits();
  const int64_t due = state.requests.due > state.bytes.due ? state.requests.due : state.bytes.due;
  if (due == 0) return false;
  const int64_t now = Now();
  if (due <= now) return false;
  Request next;
  if (!IsRequest(next, recv(descriptor, &next, size, MSG_PEEK | MSG_DONTWAIT))) return false;
  // A closed connection wakes each poll, so it cannot wait.
  pollfd closed = {descriptor, 0, 0};
  if (poll(&closed, 1, 0) > 0) return false;
  if (!IsHeld(descriptor) && state.held_count < kClients) state.held[state.held_count++] = descriptor;
  state.held_until = due < now + kInterval ? due : now + kInterval;
  return true;
}

void CountRequest(const msghdr* message, ssize_t length) {
  if ((state.requests.limit == 0 && state.bytes.limit == 0) || HeaderSize(message) == 0) return;
  const Request& request = *static_cast<const Request*>(message->msg_iov->iov_base);
  if (!IsRequest(request, length)) return;
  const int64_t now = Now();
  const uint16_t type = be16toh(request.type);
  state.requests.Count(1, now);
  if (type == kRead || type == kWrite) {
    state.bytes.Count(be32toh(length == kShortHeader ? request.length : request.extended_length), now);
  }
}

// Sleeps until the next turn, although the held sockets have data.
extern "C" __attribute__((visibility("default"))) int ppoll(pollfd* descriptors, nfds_t count, const timespec* timeout,
                                                            const sigset_t* signals) {
  // The kernel changes the time that it gets.
  timespec time = timeout == nullptr ? timespec{} : *timeout;
  const int64_t left = state.held_count == 0 ? 0 : state.held_until - Now();
  if (left <= 0) {
    state.held_count = 0;
    return PollWithOwnWakeUps(descriptors, count, timeout ? &time : nullptr, signals);
  }
  if (timeout == nullptr || time.tv_sec > 0 || time.tv_nsec > left) time = {0, left};
  pollfd* hidden[kClients];
  int hidden_count = 0;
  for (pollfd* each = descriptors; each < descriptors + count && hidden_count < kClients; each++) {
    if ((each->events & POLLIN) == 0 || !IsHeld(each->fd)) continue;
    each->events &= ~POLLIN;
    hidden[hidden_count++] = each;
  }
  const int result = PollWithOwnWakeUps(descriptors, count, &time, signals);
  while (hidden_count > 0) hidden[--hidden_count]->events |= POLLIN;
  return result;
}
