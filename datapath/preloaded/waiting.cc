#include "waiting.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "../../src/posix/old-glibc.h"

MOVED_INTO_LIBC(pthread_create);
MOVED_INTO_LIBC(pthread_attr_setstacksize);

namespace {

constexpr timespec kBetweenTries = {0, 100'000'000};
// The reminder thread ends after this number of tries without a waiting write.
constexpr int kQuietTries = 10;
constexpr int kRefusedTries = 25;
// Small, because a tapdisk locks all its memory.
constexpr size_t kStack = 64 << 10;
// MFD_CLOEXEC, which old headers lack.
constexpr unsigned kCloseOnExec = 1;

pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
unsigned waiting = 0;
// The remaining tries for which a refused write still counts as waiting.
int refused = 0;
int mark = -1;
bool has_reminder = false;
// The file of the first write that began to wait.
char path[4096] = "";

void Log(const char* what) {
  char text[sizeof path + 256];
  const int length = snprintf(text, sizeof text, "<28>gfs2-sr[%d]: the running disk of %s %s", getpid(), path, what);
  const int log = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (log < 0) return;
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  strcpy(address.sun_path, "/dev/log");
  // Do not wait for a log that hangs.
  sendto(log, text, static_cast<size_t>(length), MSG_DONTWAIT | MSG_NOSIGNAL,
         reinterpret_cast<const sockaddr*>(&address), sizeof address);
  close(log);
}

// Opens or closes the memory file that marks waiting writes. The caller holds the mutex, and calls this after
// each change.
void KeepMark(int descriptor) {
  const bool waits = waiting > 0 || refused > 0;
  if (waits == (mark >= 0)) return;
  if (!waits) {
    close(mark);
    mark = -1;
    return;
  }
  mark = static_cast<int>(syscall(SYS_memfd_create, "waits-for-space", kCloseOnExec));
  char link[32];
  snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
  const ssize_t length = readlink(link, path, sizeof path - 1);
  path[length > 0 ? length : 0] = '\0';
}

void* Remind(void*) {
  bool told = false;
  for (int quiet = 0; quiet < kQuietTries;) {
    PauseBetweenTries();
    pthread_mutex_lock(&mutex);
    const bool waits = waiting > 0 || refused > 0;
    if (refused > 0) refused--;
    if (waits) RemindOfWrites();
    KeepMark(-1);
    quiet = waits ? 0 : quiet + 1;
    if (quiet == kQuietTries) has_reminder = false;
    pthread_mutex_unlock(&mutex);
    if (waits && !told) {
      Log("waits, because its storage is full. It resumes by itself when there is space. Destroy snapshots or volumes, or grow the SR");
      told = true;
    }
  }
  if (told) Log("resumes");
  return nullptr;
}

}  // namespace

bool StartThread(void* (*work)(void*)) {
  pthread_attr_t how;
  pthread_attr_init(&how);
  pthread_attr_setdetachstate(&how, PTHREAD_CREATE_DETACHED);
  pthread_attr_setstacksize(&how, kStack);
  // Block all signals, because they are for the process's own threads.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  pthread_t thread;
  const bool started = pthread_create(&thread, &how, work, nullptr) == 0;
  sigprocmask(SIG_SETMASK, &before, nullptr);
  pthread_attr_destroy(&how);
  return started;
}

bool IsOutOfSpace(int error) {
  if (error != ENOSPC && error != EDQUOT) return false;
  // A call makes this file while the disk serves no guest, if errors of the process are acceptable.
  const char* const may_fail = getenv("GFS2_SR_MAY_FAIL");
  return may_fail == nullptr || access(may_fail, F_OK) != 0;
}

void BeginWait(int descriptor) {
  pthread_mutex_lock(&mutex);
  waiting++;
  KeepMark(descriptor);
  pthread_mutex_unlock(&mutex);
  EnsureReminder();
}

void EndWait() {
  pthread_mutex_lock(&mutex);
  waiting--;
  KeepMark(-1);
  pthread_mutex_unlock(&mutex);
}

void NoteRefusal(int descriptor) {
  if (!EnsureReminder()) return;
  pthread_mutex_lock(&mutex);
  refused = kRefusedTries;
  KeepMark(descriptor);
  pthread_mutex_unlock(&mutex);
}

bool EnsureReminder() {
  pthread_mutex_lock(&mutex);
  if (!has_reminder) has_reminder = StartThread(Remind);
  const bool is_there = has_reminder;
  pthread_mutex_unlock(&mutex);
  return is_there;
}

void PauseBetweenTries() {
  nanosleep(&kBetweenTries, nullptr);
}
