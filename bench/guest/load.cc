// Sends direct requests to a disk, and prints the nanoseconds that they took:
//
//   load DEVICE read|write|flush BYTES DEPTH COUNT SPAN STEP
//
// Request n goes to the block n * STEP of the first SPAN bytes, modulo their number. `flush` writes, and flushes after each write.
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <vector>

namespace {

void Require(bool holds, const char* step) {
  if (holds) return;
  perror(step);
  exit(1);
}

int64_t Now() {
  timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000 + now.tv_nsec;
}

}  // namespace

int main(int argc, char** argv) {
  Require(argc == 8, "arguments");
  const bool reads = strcmp(argv[2], "read") == 0, flushes = strcmp(argv[2], "flush") == 0;
  const int64_t bytes = atoll(argv[3]), depth = atoll(argv[4]), count = atoll(argv[5]);
  const int64_t blocks = atoll(argv[6]) / bytes, step = atoll(argv[7]);
  const int disk = open(argv[1], O_RDWR | O_DIRECT);
  Require(disk >= 0, argv[1]);
  aio_context_t context = 0;
  Require(syscall(SYS_io_setup, depth, &context) == 0, "io_setup");
  std::vector<iocb> requests(depth);
  std::vector<iocb*> idle;
  for (iocb& request : requests) {
    request.aio_fildes = disk;
    request.aio_lio_opcode = reads ? IOCB_CMD_PREAD : IOCB_CMD_PWRITE;
    request.aio_nbytes = bytes;
    // Zeros would take a shorter way through a thin disk.
    request.aio_buf = reinterpret_cast<uintptr_t>(memset(aligned_alloc(4096, bytes), 7, bytes));
    idle.push_back(&request);
  }
  std::vector<io_event> events(depth);
  const int64_t began = Now();
  for (int64_t sent = 0, done = 0; done < count;) {
    int64_t batch = 0;
    for (; batch < static_cast<int64_t>(idle.size()) && sent < count; batch++)
      idle[batch]->aio_offset = sent++ * step % blocks * bytes;
    Require(batch == 0 || syscall(SYS_io_submit, context, batch, idle.data()) == batch, "io_submit");
    idle.clear();
    const long ended = syscall(SYS_io_getevents, context, 1, depth, events.data(), nullptr);
    Require(ended > 0, "io_getevents");
    for (long index = 0; index < ended; index++) {
      Require(events[index].res == bytes, "a request has failed");
      idle.push_back(reinterpret_cast<iocb*>(events[index].obj));
    }
    done += ended;
    Require(!flushes || fdatasync(disk) == 0, "fdatasync");
  }
  printf("%ld\n", Now() - began);
}
