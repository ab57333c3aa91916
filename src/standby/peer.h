#pragma once

#include <sys/socket.h>
#include <sys/types.h>

// The credentials of the process at the other end of a connection. If they are unknown, the user ID is
// invalid.
ucred Peer(int connection);

// Whether a process exists and is not stopped by a signal.
bool IsRunning(pid_t pid);

// Whether the main thread of a process computes, or waits for a processor.
bool WantsProcessor(pid_t pid);
