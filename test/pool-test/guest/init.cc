// The only program of the guest. It counts on all its disks, with a pause of `pause` milliseconds from the kernel's command line.
// When the key data/question of its xenstore changes, it reads all disks, and reports in data/answer.
#include <glob.h>
#include <stdlib.h>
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
