// Makes writes by Linux's native I/O (io_submit(2)) wait for space.
//
// QEMU and tapdisk read completed requests directly from the kernel's ring in their memory. They do so after
// a read from the eventfd that the kernel signals, and QEMU also after each io_submit. So this library gives
// them a ring of its own. In these two calls, it moves completed requests from the kernel's ring to its own.
// It holds back writes that found no space, and submits them again.
//
// gfs2 reports success for a write into a hole although the array has refused the end of its journal entry. If
// GFS2_SR_WITHDRAW names the file `withdraw` of that gfs2, such a write fails here.
//
// Both calls run in the thread that reads the ring, so the ring needs no lock.
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>

#include "../../src/posix/withdrawn.h"
#include "own-wake-ups.h"
#include "waiting.h"

namespace {

// `struct aio_ring` of Linux (fs/aio.c). No header declares it.
struct Ring {
  unsigned id;
  unsigned size;
  unsigned head;
  unsigned tail;
  unsigned magic;
  unsigned compat_features;
  unsigned incompat_features;
  unsigned header_length;
  io_event events[];
};
constexpr unsigned kMagic = 0xa10a10a1;

// The state of one io_setup. A process usually has one. It is never freed, because another thread may read
// it.
struct Queue {
  Queue* next;
  std::atomic<Ring*> done;  // The kernel's ring; null after io_destroy.
  std::atomic<int> signal;  // The eventfd; -1 before the first request.
  int withdraw;             // -1 if writes are not checked.
  // Writes that found no space, oldest first.
  iocb** kept;
  unsigned count;
  // The write that is being tried again. The others follow if it succeeds.
  iocb* tried;
  std::atomic<bool> is_waiting;
  std::atomic<bool> is_reminded;
  Ring ring;
};

std::atomic<Queue*> queues = nullptr;

Queue* FindQueue(const void* context) {
  for (Queue* queue = queues; queue != nullptr; queue = queue->next) {
    if (&queue->ring == context) return queue;
  }
  return nullptr;
}

// Converts a result into that of libaio.
int Answer(long result) {
  return static_cast<int>(result == -1 ? -errno : result);
}

void Signal(int descriptor) {
  const uint64_t one = 1;
  [[maybe_unused]] const long written = syscall(SYS_write, descriptor, &one, sizeof one);
}

int64_t LengthOf(const iocb& request) {
  if (request.aio_lio_opcode != IOCB_CMD_PWRITEV) return static_cast<int64_t>(request.aio_nbytes);
  int64_t length = 0;
  const iovec* const vector = reinterpret_cast<const iovec*>(request.aio_buf);
  for (uint64_t i = 0; i < request.aio_nbytes; i++) length += static_cast<int64_t>(vector[i].iov_len);
  return length;
}

bool IsWrite(const iocb& request) {
  return request.aio_lio_opcode == IOCB_CMD_PWRITE || request.aio_lio_opcode == IOCB_CMD_PWRITEV;
}

// Whether a write found no space, or only enough for a part of its data.
bool LacksSpace(const io_event& event) {
  const iocb& request = *reinterpret_cast<const iocb*>(event.obj);
  if (!IsWrite(request)) return false;
  if (event.res < 0) return IsOutOfSpace(static_cast<int>(-event.res));
  return event.res < LengthOf(request) && IsOutOfSpace(ENOSPC);
}

// Submits the oldest waiting writes again. Writes that the kernel does not accept stay in the list.
long SubmitKept(Queue& queue, unsigned count) {
  const long taken = syscall(SYS_io_submit, queue.done.load(), count, queue.kept);
  if (taken <= 0) return 0;
  queue.count -= static_cast<unsigned>(taken);
  for (unsigned i = 0; i < queue.count; i++) queue.kept[i] = queue.kept[i + taken];
  return taken;
}

void NoteWaiting(Queue& queue, int descriptor) {
  const bool waits = queue.count > 0 || queue.tried != nullptr;
  if (waits != queue.is_waiting) {
    queue.is_waiting = waits;
    if (waits) BeginWait(descriptor);
    else EndWait();
  }
  if (!waits || EnsureReminder()) return;
  PauseBetweenTries();
  queue.is_reminded = true;
  Signal(queue.signal);
}

// Moves completed requests to the ring that the process reads.
void Collect(Queue& queue) {
  Ring& from = *queue.done.load();
  Ring& to = queue.ring;
  unsigned head = from.head;
  const unsigned tail = __atomic_load_n(&from.tail, __ATOMIC_ACQUIRE);
  if (head == tail) return;
  // Start again at the beginning, so that the same few cache lines are used.
  if (to.head == to.tail) to.head = to.tail = 0;
  const bool has_withdrawn = queue.withdraw >= 0 && HasWithdrawn(queue.withdraw);
  bool is_there_space = false;
  int descriptor = -1;
  while (head != tail) {
    const io_event& event = from.events[head];
    iocb* const request = reinterpret_cast<iocb*>(event.obj);
    const bool lacks_space = LacksSpace(event);
    if (request == queue.tried) {
      queue.tried = nullptr;
      is_there_space = !lacks_space;
    }
    if (lacks_space) {
      queue.kept[queue.count++] = request;
      descriptor = static_cast<int>(request->aio_fildes);
    } else {
      to.events[to.tail] = event;
      if (has_withdrawn && IsWrite(*request)) to.events[to.tail].res = -EIO;
      to.tail = to.tail + 1 == to.size ? 0 : to.tail + 1;
    }
    head = head + 1 == from.size ? 0 : head + 1;
  }
  __atomic_store_n(&from.head, head, __ATOMIC_RELEASE);
  if (is_there_space && queue.count > 0) SubmitKept(queue, queue.count);
  NoteWaiting(queue, descriptor);
}

void TryAgain(Queue& queue) {
  if (queue.count == 0 || queue.tried != nullptr || !queue.is_reminded.exchange(false)) return;
  iocb* const first = queue.kept[0];
  if (SubmitKept(queue, 1) == 1) queue.tried = first;
}

}  // namespace

void RemindOfWrites() {
  for (Queue* queue = queues; queue != nullptr; queue = queue->next) {
    if (!queue->is_waiting) continue;
    queue->is_reminded = true;
    Signal(queue->signal);
  }
}

#define EXPORT extern "C" __attribute__((visibility("default")))

EXPORT int io_setup(int size, void** context) {
  Ring* done = static_cast<Ring*>(*context);
  const int answer = Answer(syscall(SYS_io_setup, size, &done));
  if (answer < 0) return answer;
  *context = done;
  ReleaseLocksAtExit();
  // The kernel has another kind of ring, which the process does not read directly either.
  if (done->magic != kMagic || done->incompat_features != 0) return answer;
  // The process runs at most as many requests as it asked for, and the kernel's ring has at least that size.
  const size_t events = done->size * sizeof(io_event);
  void* const memory = mmap(nullptr, sizeof(Queue) + events + done->size * sizeof(iocb*), PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  const char* const state = getenv("GFS2_SR_WITHDRAW");
  const int withdraw = memory == MAP_FAILED || state == nullptr ? -1 : open(state, O_RDONLY | O_CLOEXEC);
  if (memory == MAP_FAILED || (state != nullptr && withdraw < 0)) {
    const int error = errno;
    syscall(SYS_io_destroy, done);
    return -error;
  }
  Queue* const queue = static_cast<Queue*>(memory);
  queue->done = done;
  queue->signal = -1;
  queue->withdraw = withdraw;
  queue->kept = reinterpret_cast<iocb**>(static_cast<char*>(memory) + sizeof(Queue) + events);
  queue->ring = {done->id, done->size, 0, 0, kMagic, done->compat_features, 0, sizeof(Ring)};
  queue->next = queues;
  while (!queues.compare_exchange_weak(queue->next, queue)) {
  }
  *context = &queue->ring;
  return answer;
}

EXPORT int io_submit(void* context, long count, iocb** requests) {
  Queue* const queue = FindQueue(context);
  if (queue == nullptr) return Answer(syscall(SYS_io_submit, context, count, requests));
  if (queue->signal < 0 && count > 0) queue->signal = static_cast<int>(requests[0]->aio_resfd);
  const int answer = Answer(syscall(SYS_io_submit, queue->done.load(), count, requests));
  Collect(*queue);
  return answer;
}

EXPORT int io_destroy(void* context) {
  Queue* const queue = FindQueue(context);
  if (queue == nullptr) return Answer(syscall(SYS_io_destroy, context));
  queue->signal = -1;
  if (queue->withdraw >= 0) close(queue->withdraw);
  return Answer(syscall(SYS_io_destroy, queue->done.exchange(nullptr)));
}

EXPORT ssize_t read(int descriptor, void* buffer, size_t length) {
  const ssize_t answer = TakeOwnWakeUp(descriptor, buffer, length) ? 8 : syscall(SYS_read, descriptor, buffer, length);
  for (Queue* queue = queues; queue != nullptr; queue = queue->next) {
    if (queue->signal != descriptor || answer <= 0) continue;
    Collect(*queue);
    TryAgain(*queue);
  }
  return answer;
}
