// The only program of the guest. It counts on all its disks, with a pause of `pause` milliseconds from the kernel's command line.
// When the key data/question of its xenstore changes, it reads all disks, and reports in data/answer. The question "trim" makes
// it destroy its first disk instead.
#include <glob.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/syscall.h>

#include <map>

#include "counted-disk.h"

namespace {

enum XenstoreCall : uint32_t { kRead = 2, kWrite = 11 };

// Returns the answer, or nothing after an error.
std::string AskXenstore(int xenbus, XenstoreCall call, const std::string& key, const std::string& value = "") {
  const std::string body = key + '\0' + value;
  uint32_t head[] = {call, 0, 0, static_cast<uint32_t>(body.size())};
  const std::string request = std::string(reinterpret_cast<char*>(head), sizeof head) + body;
  if (write(xenbus, request.data(), request.size()) < 0 || read(xenbus, head, sizeof head) != sizeof head) return "";
  std::string answer(head[3], '\0');
  if (!answer.empty() && read(xenbus, answer.data(), answer.size()) < 0) return "";
  return head[0] == call ? answer : "";
}

using Disks = std::map<std::string, CountedDisk>;

void FollowHotPlug(Disks& disks) {
  std::erase_if(disks, [](const auto& disk) { return disk.second.IsUnplugged(); });
  glob_t found;
  if (glob("/dev/xvd?", 0, nullptr, &found) != 0) return;
  for (size_t index = 0; index < found.gl_pathc; index++) {
    const std::string path = found.gl_pathv[index];
    disks.try_emplace(path.substr(strlen("/dev/")), path, O_DIRECT);
  }
  globfree(&found);
}

// Discards in a second process, so that a discard follows a write that hangs.
[[noreturn]] void WriteAndTrim() {
  constexpr unsigned long kDiscard = _IO(0x12, 119);
  alignas(4096) static char data[256 << 10];
  memset(data, 1, sizeof data);
  const int disk = open("/dev/xvda", O_RDWR | O_DIRECT | O_DSYNC);
  const uint64_t range[] = {0, sizeof data};
  for (const bool trims = fork() == 0;; usleep(500'000)) {
    [[maybe_unused]] const long result = trims ? ioctl(disk, kDiscard, range) : pwrite(disk, data, sizeof data, 0);
  }
}

}  // namespace

int main() {
  // The kernel starts this program as /sbin/poweroff when xapi shuts the guest down.
  if (getpid() != 1) return reboot(RB_POWER_OFF);
  mount("devtmpfs", "/dev", "devtmpfs", 0, nullptr);
  syscall(SYS_finit_module, open("/xen-blkfront.ko", O_RDONLY), "", 0);
  const int xenbus = open("/dev/xen/xenbus", O_RDWR);
  const char* pause = getenv("pause");
  Disks disks;
  for (std::string answered;; usleep(1000 * static_cast<useconds_t>(atoi(pause == nullptr ? "250" : pause)))) {
    const std::string question = AskXenstore(xenbus, kRead, "data/question");
    if (question == "trim") WriteAndTrim();
    FollowHotPlug(disks);
    for (auto& [name, disk] : disks) disk.Count();
    if (question.empty() || question == answered) continue;
    std::string answer = question;
    for (auto& [name, disk] : disks) {
      disk.Verify();
      answer += ";" + name + " " + disk.Report();
    }
    AskXenstore(xenbus, kWrite, "data/answer", answer);
    answered = question;
  }
}
