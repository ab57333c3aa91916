#pragma once

#include <unistd.h>

// Whether a gfs2 has given up after a refused write. An unreadable state counts as that.
//
// state: a descriptor of its file `withdraw` in /sys. Reading that takes no cluster lock, and never waits.
inline bool HasWithdrawn(int state) {
  char digit = 0;
  return pread(state, &digit, 1, 0) != 1 || digit != '0';
}
