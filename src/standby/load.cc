#include "load.h"

#include <sched.h>
#include <stdio.h>
#include <unistd.h>

bool ProcessorsAreBusy() {
  // proc(5): the fourth field begins with the number of runnable threads, including this one.
  int running = 0;
  FILE* const file = fopen("/proc/loadavg", "re");
  if (file == nullptr) return false;
  const bool known = fscanf(file, "%*s %*s %*s %d", &running) == 1;
  fclose(file);
  return known && running > sysconf(_SC_NPROCESSORS_ONLN);
}

long CountOwnProcessors() {
  cpu_set_t allowed;
  return sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? CPU_COUNT(&allowed) : sysconf(_SC_NPROCESSORS_ONLN);
}
