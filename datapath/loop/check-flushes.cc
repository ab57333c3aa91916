// An NBD server without a handshake that takes only flushes (doc/proto.md of NBD, "Transmission"):
//
//   check-flushes WITHDRAW DEVICE... 3<>SOCKET
//
// It flushes the devices in their order. The flush fails if gfs2 has withdrawn by then, as its file WITHDRAW shows.
// The program ends with its connection.
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/nbd.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../../src/posix/withdrawn.h"

namespace {

constexpr int kSocket = 3;
// Requests that one round of flushes answers.
constexpr size_t kMostRequests = 128;

// The device does not stay open, so that its release never waits for the end of this process.
bool Flush(const char* path) {
  int device;
  // A guest would see an error, although the host may have memory and descriptors again soon.
  while ((device = open(path, O_RDONLY)) < 0 && (errno == ENFILE || errno == ENOMEM)) usleep(100'000);
  if (device < 0) return false;
  const bool is_flushed = fdatasync(device) == 0;
  close(device);
  return is_flushed;
}

// Waits for a request, and takes all that have arrived. Returns their number, or 0 at the end of the connection.
size_t Receive(nbd_request* requests) {
  char* const bytes = reinterpret_cast<char*>(requests);
  size_t length = 0;
  do {
    const ssize_t more = recv(kSocket, bytes + length, kMostRequests * sizeof *requests - length, 0);
    if (more == 0 || (more < 0 && errno != EINTR)) return 0;
    if (more > 0) length += static_cast<size_t>(more);
  } while (length == 0 || length % sizeof *requests != 0);
  return length / sizeof *requests;
}

bool Answer(const nbd_request& request, bool is_durable) {
  nbd_reply reply = {};
  reply.magic = htonl(NBD_REPLY_MAGIC);
  reply.error = htonl(is_durable ? 0 : EIO);
  memcpy(reply.handle, request.handle, sizeof reply.handle);
  return send(kSocket, &reply, sizeof reply, MSG_NOSIGNAL) == sizeof reply;
}

}  // namespace

int main(int argc, char* argv[]) {
  if (argc < 3) {
    fprintf(stderr, "usage: check-flushes WITHDRAW DEVICE... 3<>SOCKET\n");
    return 2;
  }
  const int state = open(argv[1], O_RDONLY);
  if (state < 0) return 1;
  nbd_request requests[kMostRequests];
  while (const size_t count = Receive(requests)) {
    // The device has no sectors, so the only other request is the one to disconnect.
    for (size_t i = 0; i < count; i++) {
      if (ntohl(requests[i].type) != NBD_CMD_FLUSH) return 0;
    }
    bool is_durable = true;
    for (int i = 2; i < argc && is_durable; i++) is_durable = Flush(argv[i]);
    is_durable = is_durable && !HasWithdrawn(state);
    for (size_t i = 0; i < count; i++) {
      if (!Answer(requests[i], is_durable)) return 1;
    }
  }
  return 0;
}
