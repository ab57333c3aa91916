// Keeps the wake-ups that the main thread sends to itself out of the kernel.
#ifndef DATAPATH_PRELOADED_OWN_WAKE_UPS_H_
#define DATAPATH_PRELOADED_OWN_WAKE_UPS_H_

#include <poll.h>
#include <signal.h>
#include <stddef.h>

// Returns true if this write is such a wake-up. It is done then.
bool KeepOwnWakeUp(int descriptor, const void* buffer, size_t length);

// Returns true if this read gets such a wake-up. The buffer has its 8 bytes then.
bool TakeOwnWakeUp(int descriptor, void* buffer, size_t length);

// ppoll(2), which also reports these wake-ups. It may change the timeout.
int PollWithOwnWakeUps(pollfd* descriptors, nfds_t count, timespec* timeout, const sigset_t* signals);

// Call it before a descriptor is closed.
void ForgetWakeUps(int descriptor);

#endif  // DATAPATH_PRELOADED_OWN_WAKE_UPS_H_
