// For each request, QEMU's main loop writes four times to eventfds that only it polls, and reads them again. That is
// half of its system calls, and in dom0 each of them passes through Xen. So these wake-ups stay in memory.
//
// None is lost: the next poll reports it. The kernel gets it if that poll waits for others only, or if no read follows.
#include "own-wake-ups.h"

#include <stdint.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>

namespace {

constexpr uint64_t kOne = 1;

// Sets of descriptors, one bit for each. Signal handlers and other threads change them, too.
std::atomic<uint64_t> eventfds, kept;
// The eventfds of the last poll. It is empty during a poll, so that a signal handler's wake-up reaches the kernel.
std::atomic<uint64_t> polled;
uint64_t reported;
bool has_asked_kernel;

__attribute__((tls_model("initial-exec"))) __thread bool is_main_thread;

// Higher descriptors are in no set, and always use the kernel.
uint64_t Bit(int descriptor) {
  return descriptor >= 0 && descriptor < 64 ? kOne << descriptor : 0;
}

uint64_t Awaited(const pollfd& entry) {
  return (entry.events & POLLIN) == 0 ? 0 : Bit(entry.fd);
}

void GiveToKernel(uint64_t set) {
  for (uint64_t left = kept.fetch_and(~set) & set; left != 0; left &= left - 1) {
    syscall(SYS_write, __builtin_ctzll(left), &kOne, sizeof kOne);
  }
}

int AskKernel(pollfd* descriptors, nfds_t count, timespec* timeout, const sigset_t* signals) {
  return static_cast<int>(syscall(SYS_ppoll, descriptors, count, timeout, signals, _NSIG / 8));
}

// Every second poll also asks the kernel, so that a row of wake-ups starves no other descriptor.
int Report(pollfd* descriptors, nfds_t count, const sigset_t* signals) {
  has_asked_kernel = !has_asked_kernel;
  timespec at_once = {};
  if (has_asked_kernel && AskKernel(descriptors, count, &at_once, signals) < 0) return -1;
  int ready = 0;
  for (pollfd* each = descriptors; each < descriptors + count; each++) {
    if (!has_asked_kernel) each->revents = 0;
    if ((Awaited(*each) & reported) != 0) each->revents |= POLLIN;
    ready += each->revents != 0;
  }
  return ready;
}

__attribute__((constructor)) void Start() {
  is_main_thread = true;
}

}  // namespace

bool KeepOwnWakeUp(int descriptor, const void* buffer, size_t length) {
  if (!is_main_thread || (polled & eventfds & Bit(descriptor)) == 0) return false;
  if (length != sizeof kOne || memcmp(buffer, &kOne, sizeof kOne) != 0) return false;
  kept |= Bit(descriptor);
  return true;
}

// Several wake-ups count as one. Neither QEMU nor GLib looks at the number.
bool TakeOwnWakeUp(int descriptor, void* buffer, size_t length) {
  if (!is_main_thread || (kept & Bit(descriptor)) == 0 || length < sizeof kOne) return false;
  kept &= ~Bit(descriptor);
  reported &= ~Bit(descriptor);
  memcpy(buffer, &kOne, sizeof kOne);
  return true;
}

int PollWithOwnWakeUps(pollfd* descriptors, nfds_t count, timespec* timeout, const sigset_t* signals) {
  if (!is_main_thread) return AskKernel(descriptors, count, timeout, signals);
  polled = 0;
  uint64_t awaited = 0;
  for (nfds_t index = 0; index < count; index++) awaited |= Awaited(descriptors[index]);
  GiveToKernel(reported | ~awaited);
  reported = kept;
  if (reported == 0) has_asked_kernel = true;
  const int ready = reported == 0 ? AskKernel(descriptors, count, timeout, signals) : Report(descriptors, count, signals);
  polled = awaited & eventfds;
  return ready;
}

void ForgetWakeUps(int descriptor) {
  eventfds &= ~Bit(descriptor);
  polled &= ~Bit(descriptor);
  kept &= ~Bit(descriptor);
}

extern "C" __attribute__((visibility("default"))) int eventfd(unsigned int value, int flags) noexcept {
  const int descriptor = static_cast<int>(syscall(SYS_eventfd2, value, flags));
  if ((flags & EFD_SEMAPHORE) == 0) eventfds |= Bit(descriptor);
  return descriptor;
}
