#pragma once

// The descriptor of the keeper's listening socket.
inline constexpr int kListener = 3;

// Milliseconds for a process to start or to prepare itself. If an overloaded host missed that, each call
// there would cost two starts.
inline constexpr long kStartLimit = 120'000;

// Keeps processes ready for the calls of a plugin, as many as were busy recently. Returns when no call has
// come for some time.
void Keep(const char* bundle);
