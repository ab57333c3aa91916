#pragma once

#include <sys/types.h>
#include <unistd.h>
#include <uv.h>

#include <cstdint>
#include <string>
#include <utility>

// Answers for a call that hangs, from a separate thread. A system call on storage that hangs can be neither
// interrupted nor killed, and blocks its thread.
class Deadline {
 public:
  // Never destroyed, because its thread may use it until the process ends.
  static Deadline& Get() {
    static Deadline* const deadline = new Deadline;
    return *deadline;
  }

  // Returns false if the host cannot start more threads.
  bool Set(uint64_t milliseconds, int fd, std::string answer, std::string line, pid_t launcher, int exit_code,
           bool continues) {
    uv_mutex_lock(&mutex_);
    if (ended_ || answered_) {
      uv_mutex_unlock(&mutex_);
      return true;
    }
    end_ = uv_hrtime() + milliseconds * 1000000;
    fd_ = fd;
    answer_ = std::move(answer);
    line_ = std::move(line);
    launcher_ = launcher;
    exit_code_ = exit_code;
    continues_ = continues;
    if (!started_) {
      uv_thread_t thread;
      started_ = uv_thread_create(&thread, Watch, this) == 0;
    }
    const bool watched = started_;
    uv_cond_signal(&changed_);
    uv_mutex_unlock(&mutex_);
    return watched;
  }

  void End() {
    // The other thread keeps the mutex while it answers, so a call never gets two answers.
    uv_mutex_lock(&mutex_);
    if (answered_) _exit(exit_code_);
    end_ = kNever;
    ended_ = true;
    uv_mutex_unlock(&mutex_);
  }

  void Allow() {
    uv_mutex_lock(&mutex_);
    ended_ = false;
    uv_mutex_unlock(&mutex_);
  }

 private:
  static constexpr uint64_t kNever = UINT64_MAX;

  Deadline() {
    uv_mutex_init(&mutex_);
    uv_cond_init(&changed_);
  }

  static void Watch(void* argument);
  void Answer() const;

  uv_mutex_t mutex_;
  uv_cond_t changed_;
  uint64_t end_ = kNever;
  int fd_ = 1;
  std::string answer_;
  std::string line_;
  pid_t launcher_ = 0;
  int exit_code_ = 1;
  bool continues_ = false;
  bool answered_ = false;
  bool started_ = false;
  bool ended_ = false;
};
