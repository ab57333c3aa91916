// Preloaded into fsck.gfs2. With each write of the superblock, that program clears the 64 KiB before it. They have the SR's
// label and the heartbeats of its hosts. So this library leaves that part out of all writes.
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

namespace {

constexpr off64_t kSuperblock = 65536;

ssize_t Write(int descriptor, const void* buffer, size_t length, off64_t offset) {
  const size_t before = offset < kSuperblock ? static_cast<size_t>(kSuperblock - offset) : 0;
  if (before >= length) return static_cast<ssize_t>(length);
  const long written = syscall(SYS_pwrite64, descriptor, static_cast<const char*>(buffer) + before, length - before, offset + before);
  return written < 0 ? written : written + static_cast<ssize_t>(before);
}

}  // namespace

#define EXPORT extern "C" __attribute__((visibility("default")))

EXPORT ssize_t pwrite64(int descriptor, const void* buffer, size_t length, off64_t offset) {
  return Write(descriptor, buffer, length, offset);
}

EXPORT ssize_t pwritev64(int descriptor, const iovec* vector, int count, off64_t offset) {
  ssize_t total = 0;
  for (int index = 0; index < count; index++) {
    const ssize_t written = Write(descriptor, vector[index].iov_base, vector[index].iov_len, offset + total);
    if (written < 0) return total > 0 ? total : written;
    total += written;
    if (static_cast<size_t>(written) < vector[index].iov_len) break;
  }
  return total;
}
