// Callers wait in the queue of a listening socket. The keeper passes each caller's descriptor to a
// standing-by process (stand-by.ts), over that process's own socket. The process sends `t` when it has taken
// the caller, and `i` when it is idle again. A message without a caller makes the process prepare itself. A
// process ends when its socket closes.
//
// A fork of a loaded process is no alternative, because V8's threads do not survive a fork.
#include "keeper.h"

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <vector>

#include "circumstances.h"
#include "clock.h"
#include "load.h"
#include "peer.h"

namespace {

// All times are in milliseconds.
//
// Callers wait for this time, multiplied by the number of processes, before another process starts. The
// maximum also applies while the processors are busy, because a new process would slow down the running ones.
constexpr long kWaitPerProcess = 25;
constexpr long kMaxWait = 500;
// If all processes are busy for this time, another one starts even if no caller waits. On an overloaded host
// each call takes longer, so the time of kSpareStarts starts counts there.
constexpr long kSpareAfter = 250;
constexpr long kSpareStarts = 3;
// While our processes fill all processors, the time of this many starts passes between two starts. A new process
// compiles all modules of its first call, which costs about ten times as much as the call. So an overloaded host
// would spend its time on starts, and its queue would only grow.
constexpr long kFullStarts = 10;
// Time until an idle process ends while another one is idle, too. The last idle process stays for kFirstLimit
// multiplied by the square of the number of calls, up to kIdleLimit. So single calls, each from its own
// session, do not fill the memory with keepers.
constexpr long kSurplusLimit = 20'000;
constexpr long kFirstLimit = 2'000;
constexpr long kIdleLimit = 300'000;
// On an overloaded host, calls are far apart and starts are slow. There, a process stays for this many starts.
constexpr long kIdleStarts = 10;
// Time after a call until one process prepares itself.
constexpr long kPause = 1'000;
// Time for a process to react. A process that is stopped by a signal has much less.
constexpr long kAnswerLimit = 10'000;
constexpr long kStoppedLimit = 50;
constexpr long kTick = 1'000;

enum class State {
  // These states end soon.
  kStarting,
  kPreparing,
  kAsked,

  kIdle,
  kBusy,
};

struct Process {
  pid_t pid;
  int channel;
  State state;
  // When the process entered this state.
  long since;
  bool prepared;

  void Change(State next) {
    state = next;
    since = Now();
  }
};

// Sends a caller, or a message without one for -1. If the process has ended, its socket reports that, and the
// caller connects again.
void Send(int channel, int caller) {
  char word = 'c';
  iovec data = {&word, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof caller)] = {};
  msghdr message = {};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  if (caller >= 0) {
    message.msg_control = control;
    message.msg_controllen = sizeof control;
    cmsghdr* const header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof caller);
    memcpy(CMSG_DATA(header), &caller, sizeof caller);
  }
  sendmsg(channel, &message, MSG_NOSIGNAL);
}

// The path of the listening socket.
std::string ListenerPath() {
  sockaddr_un name = {};
  socklen_t length = sizeof name;
  return getsockname(kListener, reinterpret_cast<sockaddr*>(&name), &length) == 0 ? name.sun_path : "";
}

class Keeper {
 public:
  explicit Keeper(const char* bundle) : bundle_(bundle), version_(Identity(bundle)) {}

  // Waiting callers lose their connection, and connect again.
  ~Keeper() {
    if (Identity(path_.c_str()) == listener_) unlink(path_.c_str());
  }

  void Run() {
    while (CanBeFound()) {
      HandOut();
      Prepare();
      EndStopped();
      if (!StartMore() || !EndIdle()) return;
      WaitForEvents();
    }
  }

 private:
  // Whether calls still use this keeper. They do not if the plugin's version has changed, or if its socket
  // was removed.
  bool CanBeFound() const {
    return !failed_ && Identity(bundle_.c_str()) == version_ && Identity(path_.c_str()) == listener_;
  }

  static bool IsCallerWaiting() {
    pollfd listener = {kListener, POLLIN, 0};
    return poll(&listener, 1, 0) > 0;
  }

  bool Has(State state) const {
    return std::any_of(processes_.begin(), processes_.end(),
                       [&](const Process& each) { return each.state == state; });
  }

  // Selects the process for the next call: the one that became idle last, because it is the fastest. The
  // others stay idle, and end.
  Process* Next() {
    Process* next = nullptr;
    for (Process& each : processes_) {
      if (each.state == State::kIdle && (next == nullptr || each.since >= next->since)) next = &each;
    }
    return next;
  }

  void HandOut() {
    for (Process* next = Next(); next != nullptr; next = Next()) {
      const int caller = accept4(kListener, nullptr, nullptr, SOCK_CLOEXEC);
      if (caller < 0) return;
      if (Peer(caller).uid == geteuid()) {
        next->Change(State::kAsked);
        Send(next->channel, caller);
        called_ = Now();
        ++calls_;
      }
      close(caller);
    }
  }

  void Prepare() {
    const bool prepared =
        std::any_of(processes_.begin(), processes_.end(), [](const Process& each) { return each.prepared; });
    Process* const next = Next();
    if (prepared || next == nullptr || calls_ < 2 || Now() - called_ < kPause) return;
    next->prepared = true;
    next->Change(State::kPreparing);
    Send(next->channel, -1);
  }

  void EndStopped() const {
    for (const Process& each : processes_) {
      const long time = each.state < State::kIdle ? Now() - each.since : 0;
      const long limit = each.state == State::kAsked ? kAnswerLimit : kStartLimit;
      if (time >= limit || (time >= kStoppedLimit && !IsRunning(each.pid))) kill(each.pid, SIGKILL);
    }
  }

  // Returns false if no process can be started.
  bool StartMore() {
    if (processes_.empty()) return Start();
    const bool crowded = !Has(State::kIdle) && IsCallerWaiting();
    if (!crowded) quiet_ = Now();
    if (Has(State::kIdle) || Has(State::kStarting)) return true;
    if (!crowded) {
      const long called = Now() - called_;
      const long spare_after = std::max(kSpareAfter, kSpareStarts * start_time_);
      return Has(State::kPreparing) || called < spare_after || called >= kSurplusLimit || IsFull() || Start();
    }
    const long wait = kWaitPerProcess * static_cast<long>(processes_.size());
    return Now() - quiet_ < (ProcessorsAreBusy() ? kMaxWait : std::min(wait, kMaxWait)) || IsFull() || Start();
  }

  // Whether another process would only slow down the others. Calls that wait for a storage leave room for one.
  bool IsFull() const {
    if (Now() - started_ >= kFullStarts * start_time_) return false;
    const auto computes = [](const Process& each) { return WantsProcessor(each.pid); };
    return std::count_if(processes_.begin(), processes_.end(), computes) >= CountOwnProcessors();
  }

  bool Start() {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return false;
    const std::string home = bundle_.substr(0, bundle_.rfind('/'));
    const std::string runtime = home + "/runtime";
    const std::string loader = runtime + "/loader", node = runtime + "/node", program = home + "/standby.cjs";
    const char* words[] = {loader.c_str(), "--library-path", runtime.c_str(), "--preload", "flush_lun.so",
                           "--argv0", node.c_str(), node.c_str(),
                           // A call uses little memory at a time.
                           "--max-semi-space-size=2", "--expose-gc", program.c_str(), bundle_.c_str(), nullptr};
    const pid_t pid = fork();
    if (pid == 0) {
      signal(SIGCHLD, SIG_DFL);
      // The socket replaces the listener, which only the keeper may have.
      dup2(ends[1], kListener);
      execv(words[0], const_cast<char**>(words));
      _exit(127);
    }
    close(ends[1]);
    if (pid < 0) return false;
    processes_.push_back({pid, ends[0], State::kStarting, Now(), false});
    return true;
  }

  // Ends a process that was idle for too long. Returns false if it was the last one.
  bool EndIdle() {
    const auto since = [](const Process& each) { return each.state == State::kIdle ? each.since : LONG_MAX; };
    const auto longest = std::min_element(processes_.begin(), processes_.end(),
                                          [&](const Process& one, const Process& other) { return since(one) < since(other); });
    const bool last = std::count_if(processes_.begin(), processes_.end(),
                                    [](const Process& each) { return each.state == State::kIdle; }) == 1;
    // The call that started the keeper counts before it connects.
    const long calls = std::clamp(calls_, 1L, 100L);
    const long least = kIdleStarts * start_time_;
    const long limit =
        std::min(kIdleLimit, last ? std::max(kFirstLimit, least) * calls * calls : std::max(kSurplusLimit, least));
    if (Now() - since(*longest) >= limit) Forget(longest);
    return !processes_.empty();
  }

  // Waits for messages and callers, or until the next check is due.
  void WaitForEvents() {
    std::vector<pollfd> events;
    for (const Process& each : processes_) events.push_back({each.channel, POLLIN, 0});
    const bool crowded = !Has(State::kIdle) && IsCallerWaiting();
    // Callers that already wait would end the poll at once.
    if (!crowded) events.push_back({kListener, POLLIN, 0});
    const bool soon = crowded || Now() - called_ < kPause;
    // Checks cost time, too, so a slow host makes fewer of them.
    const long pause = std::clamp(start_time_ / 10, kWaitPerProcess, kTick);
    poll(events.data(), events.size(), static_cast<int>(soon ? pause : kTick));
    for (size_t index = processes_.size(); index-- > 0;) {
      if (events[index].revents != 0) Receive(processes_.begin() + static_cast<long>(index));
    }
  }

  void Receive(std::vector<Process>::iterator process) {
    char word = 0;
    if (recv(process->channel, &word, 1, MSG_DONTWAIT) == 1) {
      if (process->state == State::kStarting) {
        started_ = Now();
        start_time_ = started_ - process->since;
      }
      process->Change(word == 'i' ? State::kIdle : State::kBusy);
      return;
    }
    const bool had_call = process->state == State::kBusy;
    Forget(process);
    // Do not restart processes that cannot start, or that are killed when memory runs out. Waiting callers
    // connect again, and then find no keeper.
    if (!had_call && processes_.empty()) failed_ = true;
  }

  void Forget(std::vector<Process>::iterator process) {
    close(process->channel);
    processes_.erase(process);
  }

  const std::string bundle_;
  const std::string version_;
  const std::string path_ = ListenerPath();
  const std::string listener_ = Identity(path_.c_str());
  bool failed_ = false;
  std::vector<Process> processes_;
  long calls_ = 0;
  // When the last process had started, and how long that took.
  long started_ = 0;
  long start_time_ = 0;
  // When the last call came.
  long called_ = Now();
  // When no caller had to wait.
  long quiet_ = Now();
};

}  // namespace

void Keep(const char* bundle) {
  // The kernel removes ended processes, because the keeper does not wait for them.
  signal(SIGCHLD, SIG_IGN);
  Keeper(bundle).Run();
}
