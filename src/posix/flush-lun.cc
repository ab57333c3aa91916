// Passes each flush of a file on gfs2 on to the filesystem's device. gfs2 flushes its device only with its journal, so not
// after a write to allocated space. Linux sends nothing to a LUN without a write cache. All our processes preload this.
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

namespace {

constexpr long kGfs2 = 0x01161970;
constexpr long kExt4 = 0xef53;

bool SendsNoFlushes(long type) { return type == kGfs2 || (type == kExt4 && getenv("GFS2_SR_FAKE_GFS2") != nullptr); }

// The device does not stay open, because a process in standby would keep SR.detach from removing it.
int FlushDevice(dev_t number) {
  char path[PATH_MAX], target[PATH_MAX] = {};
  snprintf(path, sizeof path, "/sys/dev/block/%u:%u", major(number), minor(number));
  if (readlink(path, target, sizeof target - 1) < 0) return -1;
  snprintf(path, sizeof path, "/dev/%.255s", strrchr(target, '/') + 1);
  const int device = open(path, O_RDONLY | O_CLOEXEC);
  if (device < 0) return -1;
  const long result = syscall(SYS_fdatasync, device);
  const int error = errno;
  close(device);
  errno = error;
  return static_cast<int>(result);
}

int Flush(long call, int descriptor) {
  struct statfs filesystem;
  struct stat file;
  if (syscall(call, descriptor) != 0 || fstatfs(descriptor, &filesystem) != 0) return -1;
  if (!SendsNoFlushes(filesystem.f_type)) return 0;
  // fstat also fails after a refused write to the journal, which gfs2's fsync can miss. glibc 2.17 has no symbol for it.
  return syscall(SYS_fstat, descriptor, &file) == 0 ? FlushDevice(file.st_dev) : -1;
}

}  // namespace

#define EXPORT extern "C" __attribute__((visibility("default")))

EXPORT int fsync(int descriptor) { return Flush(SYS_fsync, descriptor); }

EXPORT int fdatasync(int descriptor) { return Flush(SYS_fdatasync, descriptor); }
