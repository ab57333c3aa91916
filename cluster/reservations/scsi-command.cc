// Sends SCSI commands to one disk of the kernel's, for a process that must not wait with it (kernel-path.ts):
//
//   scsi-command DEVICE
//
// A command that the kernel keeps cannot be ended, and neither can the process that sent it. So each disk has one of its own.
//
// On standard input come requests, each a Request, the command and the data that go with it; on standard output go answers,
// each an Answer, the sense data and the data that came. Numbers are the machine's own. The end of the input ends it.
#include <errno.h>
#include <fcntl.h>
#include <scsi/sg.h>
#include <stdint.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <signal.h>
#include <unistd.h>

namespace {

constexpr unsigned kTimeoutMilliseconds = 5000;
constexpr size_t kMostData = 65536;

struct Request {
  uint8_t length;
  uint8_t writes;
  uint16_t unused;
  uint32_t data_length;
};

// `error` is an errno, of a command that has not reached the disk.
struct Answer {
  int32_t error;
  uint8_t status;
  uint8_t sense_length;
  uint16_t unused;
  uint32_t data_length;
};

bool ReadAll(void* buffer, size_t length) {
  auto* at = static_cast<uint8_t*>(buffer);
  while (length > 0) {
    const ssize_t count = read(STDIN_FILENO, at, length);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return false;
    at += count;
    length -= static_cast<size_t>(count);
  }
  return true;
}

bool WriteAll(const void* buffer, size_t length) {
  const auto* at = static_cast<const uint8_t*>(buffer);
  while (length > 0) {
    const ssize_t count = write(STDOUT_FILENO, at, length);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return false;
    at += count;
    length -= static_cast<size_t>(count);
  }
  return true;
}

Answer Send(int disk, const Request& request, uint8_t* command, uint8_t* data, uint8_t (&sense)[255]) {
  sg_io_hdr_t header = {};
  header.interface_id = 'S';
  header.dxfer_direction = request.data_length == 0 ? SG_DXFER_NONE : request.writes ? SG_DXFER_TO_DEV : SG_DXFER_FROM_DEV;
  header.cmd_len = request.length;
  header.cmdp = command;
  header.dxferp = data;
  header.dxfer_len = request.data_length;
  header.sbp = sense;
  header.mx_sb_len = sizeof sense;
  header.timeout = kTimeoutMilliseconds;
  Answer answer = {};
  if (ioctl(disk, SG_IO, &header) != 0) {
    answer.error = errno;
    return answer;
  }
  // The disk's own word counts, whatever the way there said besides.
  if (header.status == 0 && header.host_status != 0) {
    answer.error = EIO;
    return answer;
  }
  answer.status = header.status;
  answer.sense_length = header.sb_len_wr;
  if (!request.writes) answer.data_length = request.data_length - static_cast<uint32_t>(header.resid);
  return answer;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  int disk = -1;
  static uint8_t data[kMostData];
  for (;;) {
    Request request;
    uint8_t command[16];
    uint8_t sense[255];
    if (!ReadAll(&request, sizeof request)) return 0;
    if (request.length > sizeof command || request.data_length > sizeof data) return 2;
    if (!ReadAll(command, request.length)) return 0;
    if (request.writes && !ReadAll(data, request.data_length)) return 0;
    // The kernel refuses to open a disk that is offline, so each request tries again.
    if (disk < 0) disk = open(argv[1], O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    Answer answer = {};
    if (disk < 0) answer.error = errno;
    else answer = Send(disk, request, command, data, sense);
    if (!WriteAll(&answer, sizeof answer) || !WriteAll(sense, answer.sense_length) ||
        !WriteAll(data, answer.data_length)) {
      return 0;
    }
  }
}
