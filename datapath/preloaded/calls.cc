// Synchronous writes by the threads of a disk's process. A thread whose write finds no space waits.
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "own-wake-ups.h"
#include "waiting.h"

namespace {

// Only one thread tries at a time, because each try may ask other hosts for free space.
pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;

template <typename... Arguments>
long UntilThereIsSpace(long number, int descriptor, Arguments... arguments) {
  long result = syscall(number, descriptor, arguments...);
  if (result != -1 || !IsOutOfSpace(errno)) return result;
  BeginWait(descriptor);
  pthread_mutex_lock(&turn);
  while ((result = syscall(number, descriptor, arguments...)) == -1 && IsOutOfSpace(errno)) PauseBetweenTries();
  const int error = errno;
  pthread_mutex_unlock(&turn);
  EndWait();
  errno = error;
  return result;
}

// gfs2 allocates blocks before it writes zeros to them. If a thin array has no space for the zeros, a second call
// finds the blocks allocated, succeeds, and leaves what they contained before. So they are released first. QEMU
// allocates only ranges that hold no data.
long AllocateAgain(int descriptor, off64_t offset, off64_t length) {
  constexpr long kRelease = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
  if (syscall(SYS_fallocate, descriptor, kRelease, offset, length) == -1) return -1;
  return syscall(SYS_fallocate, descriptor, 0L, offset, length);
}

int AllocateWhenThereIsSpace(int descriptor, off64_t offset, off64_t length) {
  long result = syscall(SYS_fallocate, descriptor, 0L, offset, length);
  if (result != -1 || !IsOutOfSpace(errno)) return static_cast<int>(result);
  BeginWait(descriptor);
  pthread_mutex_lock(&turn);
  while ((result = AllocateAgain(descriptor, offset, length)) == -1 && IsOutOfSpace(errno)) PauseBetweenTries();
  const int error = errno;
  pthread_mutex_unlock(&turn);
  EndWait();
  errno = error;
  return static_cast<int>(result);
}

}  // namespace

#define EXPORT extern "C" __attribute__((visibility("default")))

EXPORT ssize_t pwrite64(int descriptor, const void* buffer, size_t length, off64_t offset) {
  return UntilThereIsSpace(SYS_pwrite64, descriptor, buffer, length, offset);
}

EXPORT ssize_t pwritev64(int descriptor, const iovec* vector, int count, off64_t offset) {
  // The upper half of the offset is unused on 64-bit systems.
  return UntilThereIsSpace(SYS_pwritev, descriptor, vector, static_cast<long>(count), offset, 0L);
}

EXPORT int fallocate64(int descriptor, int mode, off64_t offset, off64_t length) {
  if (mode == 0) return AllocateWhenThereIsSpace(descriptor, offset, length);
  return static_cast<int>(UntilThereIsSpace(SYS_fallocate, descriptor, static_cast<long>(mode), offset, length));
}

// tapdisk allocates new blocks by this call, in its only thread. If the call waited, all programs that list
// the host's tapdisks would wait, too. Instead it fails with EAGAIN, and tapdisk tries again a second later.
// Only tapdisk's images are open for direct I/O, its logs are not.
EXPORT ssize_t write(int descriptor, const void* buffer, size_t length) {
  if (KeepOwnWakeUp(descriptor, buffer, length)) return static_cast<ssize_t>(length);
  const ssize_t result = syscall(SYS_write, descriptor, buffer, length);
  if (result == static_cast<ssize_t>(length)) return result;
  const int error = errno;
  const bool lacks_space = IsOutOfSpace(result == -1 ? error : ENOSPC);
  const bool is_image = lacks_space && (syscall(SYS_fcntl, descriptor, F_GETFL) & O_DIRECT) != 0;
  if (is_image) NoteRefusal(descriptor);
  errno = is_image ? EAGAIN : error;
  return is_image ? -1 : result;
}
