// Prints the records of the kernel's log as they come, beginning with the oldest:
//
//   follow-kernel-log NEWEST
//
// After record NEWEST, it suspends writes to a LUN as soon as the array refuses one for want of space, and then prints the record.
// gfs2 gives up on this host if the array refuses one of its own writes, which may follow within milliseconds. The monitor decides
// when writes resume (cluster/array-space/monitor.ts).
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/dm-ioctl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../../src/posix/real-time.h"

namespace {

constexpr char kRefusal[] = "critical space allocation error, dev sd";
// Begins the names of the devices that SRs are mounted from (cluster/guard/suspendable-device.ts).
constexpr char kPrefix[] = "gfs2-sr-";
// Multipath and the like may be between a disk and that device.
constexpr int kMostLayers = 8;
// A record of /dev/kmsg is never longer.
constexpr size_t kLongestRecord = 8192;

// Reads the first word of a file in sysfs.
bool ReadWord(const char* device, const char* file, char (&word)[DM_NAME_LEN]) {
  char path[512];
  snprintf(path, sizeof path, "/sys/block/%s/%s", device, file);
  FILE* const stream = fopen(path, "re");
  if (stream == nullptr) return false;
  const bool found = fscanf(stream, "%127s", word) == 1;
  fclose(stream);
  return found;
}

// Nobody would resume a device that is only about to be mounted.
bool IsMounted(const char* device) {
  char number[DM_NAME_LEN];
  FILE* const mounts = ReadWord(device, "dev", number) ? fopen("/proc/self/mountinfo", "re") : nullptr;
  if (mounts == nullptr) return false;
  char* line = nullptr;
  size_t size = 0;
  bool found = false;
  while (!found && getline(&line, &size, mounts) > 0) {
    char mounted[DM_NAME_LEN] = "";
    found = sscanf(line, "%*s %*s %127s", mounted) == 1 && strcmp(mounted, number) == 0;
  }
  free(line);
  fclose(mounts);
  return found;
}

void Suspend(const char* name) {
  const int control = open("/dev/mapper/control", O_RDWR | O_CLOEXEC);
  dm_ioctl request = {};
  request.version[0] = DM_VERSION_MAJOR;
  request.data_size = sizeof request;
  request.data_start = sizeof request;
  // As suspendable-device.ts does it.
  request.flags = DM_SUSPEND_FLAG | DM_SKIP_LOCKFS_FLAG | DM_NOFLUSH_FLAG;
  snprintf(request.name, sizeof request.name, "%s", name);
  if (ioctl(control, DM_DEV_SUSPEND, &request) != 0) fprintf(stderr, "%s cannot be suspended: %s\n", name, strerror(errno));
  close(control);
}

// Suspends what SRs are mounted from on top of a block device, such as `sdb`.
void SuspendAbove(const char* device, int layers) {
  char name[DM_NAME_LEN] = "";
  if (ReadWord(device, "dm/name", name) && strncmp(name, kPrefix, strlen(kPrefix)) == 0 && IsMounted(device)) Suspend(name);
  char path[512];
  snprintf(path, sizeof path, "/sys/block/%s/holders", device);
  DIR* const holders = layers == 0 ? nullptr : opendir(path);
  if (holders == nullptr) return;
  while (const dirent* const holder = readdir(holders)) {
    if (holder->d_name[0] != '.') SuspendAbove(holder->d_name, layers - 1);
  }
  closedir(holders);
}

// In a process of its own, because it waits for requests that are under way.
void HandleRefusal(const char* disk) {
  static pid_t child = 0;
  if (child > 0 && waitpid(child, nullptr, WNOHANG) == 0) return;
  child = fork();
  if (child != 0) return;
  char name[32] = "";
  sscanf(disk, "%31[a-z]", name);
  SuspendAbove(name, kMostLayers);
  _exit(0);
}

bool Print(const char* text, ssize_t length) {
  while (length > 0) {
    const ssize_t count = write(STDOUT_FILENO, text, static_cast<size_t>(length));
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return false;
    text += count;
    length -= count;
  }
  return true;
}

}  // namespace

int main(int count, char** arguments) {
  if (count != 2) {
    fprintf(stderr, "usage: follow-kernel-log NEWEST\n");
    return 2;
  }
  const long long newest = atoll(arguments[1]);
  // It must come before gfs2 on a busy host. It does next to nothing.
  EnterRealTime(getpid());
  const int log = open("/dev/kmsg", O_RDONLY | O_CLOEXEC);
  char record[kLongestRecord + 1];
  for (;;) {
    const ssize_t length = read(log, record, kLongestRecord);
    // The kernel has overwritten records before they were read.
    if (length < 0 && (errno == EPIPE || errno == EINTR)) continue;
    if (length <= 0) {
      fprintf(stderr, "/dev/kmsg: %s\n", strerror(errno));
      return 1;
    }
    record[length] = '\0';
    const char* const refusal = strstr(record, kRefusal);
    long long number = 0;
    if (refusal != nullptr && sscanf(record, "%*u,%lld,", &number) == 1 && number > newest)
      HandleRefusal(refusal + strlen(kRefusal) - strlen("sd"));
    if (!Print(record, length)) return 0;
  }
}
