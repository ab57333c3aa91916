// Releases the locks of a disk before the kernel tears down its process.
//
// The kernel closes the files of a process only after it has freed its queue of native I/O, and waits some 30 ms
// for that (exit_aio in fs/aio.c). A migrating guest would wait as long. QEMU exits with 0 only after it has
// completed all requests and closed its images, so the locks protect nothing from then on.
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "waiting.h"

namespace {

// The descriptor of the file `alive`. The locks follow it.
constexpr int kAlive = 3;

void Release(int status, void* count) {
  if (status != 0) return;
  for (intptr_t lock = 1; lock <= reinterpret_cast<intptr_t>(count); lock++) syscall(SYS_close, kAlive + lock);
  // This length tells the waiting call that the locks are free.
  syscall(SYS_ftruncate, kAlive, 1L);
  syscall(SYS_close, kAlive);
}

}  // namespace

void ReleaseLocksAtExit() {
  static bool is_registered = false;
  const char* const given = getenv("GFS2_SR_LOCKS");
  if (given == nullptr || __atomic_exchange_n(&is_registered, true, __ATOMIC_RELAXED)) return;
  intptr_t count = 0;
  for (const char* digit = given; *digit >= '0' && *digit <= '9'; digit++) count = count * 10 + (*digit - '0');
  on_exit(Release, reinterpret_cast<void*>(count));
}
