// Passes each flush of an image on to the device of its filesystem; see qemu/flush-lun.ts.
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

extern "C" __attribute__((visibility("default"))) int fdatasync(int descriptor) {
  if (syscall(SYS_fdatasync, descriptor) != 0) return -1;
  const char* const given = getenv("GFS2_SR_LUN");
  if (given == nullptr) return 0;
  long lun = 0;
  for (const char* digit = given; *digit >= '0' && *digit <= '9'; digit++) lun = lun * 10 + (*digit - '0');
  return static_cast<int>(syscall(SYS_fdatasync, lun));
}
