// Gives a thread the lowest real-time priority.
//
// XCP-ng gives its toolstack a larger share of the processors (control.slice). So systemd makes a group of the controller `cpu` for
// every slice. XCP-ng's kernel gives those groups no real time (CONFIG_RT_GROUP_SCHED), and only the root group has some.
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

// Other groups are limits of an admin or a container, and a thread stays in them.
inline bool IsInProcessorSlice(pid_t thread) {
  char text[1024];
  snprintf(text, sizeof text, "/proc/%d/cgroup", thread);
  FILE* const groups = fopen(text, "re");
  if (groups == nullptr) return false;
  bool found = false;
  while (!found && fgets(text, sizeof text, groups) != nullptr) {
    const bool is_cpu = strstr(text, ":cpu:") != nullptr || strstr(text, ":cpu,") != nullptr || strstr(text, ",cpu:") != nullptr;
    found = is_cpu && strstr(text, ".slice") != nullptr;
  }
  fclose(groups);
  return found;
}

// The thread stays in its unit, because systemd tracks units in another hierarchy.
inline bool MoveToRootProcessorGroup(pid_t thread) {
  const int tasks = open("/sys/fs/cgroup/cpu/tasks", O_WRONLY | O_CLOEXEC);
  if (tasks < 0) return false;
  const bool is_moved = dprintf(tasks, "%d", thread) > 0;
  close(tasks);
  return is_moved;
}

// Returns 0 or the errno.
inline int EnterRealTime(pid_t thread) {
  sched_param lowest{};
  lowest.sched_priority = 1;
  // systemd may still be moving a new process, and then undoes the first move.
  for (int moves = 0;; moves++) {
    if (sched_setscheduler(thread, SCHED_RR, &lowest) == 0) return 0;
    const int error = errno;
    if (error != EPERM || moves == 2 || !IsInProcessorSlice(thread) || !MoveToRootProcessorGroup(thread)) return error;
  }
}
