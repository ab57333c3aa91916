#pragma once

#include <cstddef>

#include "function.h"

// Blocking sockets to other programs of the host, and to the kernel. read(2) and write(2) do the rest.
//
//   connectUnix(path, milliseconds) -> a connected stream socket, or minus the errno
//   netlinkSocket(protocol, milliseconds) -> a socket to the kernel, or minus the errno
//   sendDatagram(path, text) -> 0, or the errno; the path of an abstract socket begins with @
//   setSocketTimeout(fd, milliseconds) -> 0, or the errno; 0 for no limit
//   socketPair() -> both ends of a stream, or minus the errno
//
// The milliseconds limit each later read and write.
inline constexpr size_t kSocketFunctionCount = 5;
extern const Function kSocketFunctions[kSocketFunctionCount];
