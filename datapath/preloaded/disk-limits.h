// The limits of a disk, in requests and bytes a second.
#ifndef DATAPATH_PRELOADED_DISK_LIMITS_H_
#define DATAPATH_PRELOADED_DISK_LIMITS_H_

#include <sys/socket.h>

// Whether this read would take a client's next request before its turn. The read must then fail with EAGAIN.
bool IsTooEarly(int descriptor, const msghdr* message);

// Counts the request that a read of this many bytes has taken, if any.
void CountRequest(const msghdr* message, ssize_t length);

#endif  // DATAPATH_PRELOADED_DISK_LIMITS_H_
