#include "standby.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <vector>

namespace {

constexpr size_t kStreams = 3;
// More than the kernel's limit for a message (net.core.wmem_default).
constexpr size_t kMaxRequest = 1 << 20;

template <size_t count>
bool Integers(napi_env env, napi_callback_info info, int32_t (&values)[count]) {
  napi_value argv[count];
  size_t argc = count;
  if (napi_get_cb_info(env, info, &argc, argv, nullptr, nullptr) != napi_ok || argc != count) return false;
  for (size_t index = 0; index < count; ++index) {
    if (napi_get_value_int32(env, argv[index], &values[index]) != napi_ok) return false;
  }
  return true;
}

// Waits for data. Returns 0 or the errno. The process of a disk is a child, and signals its end at any time.
int Wait(int fd, int milliseconds) {
  pollfd waiting = {fd, POLLIN, 0};
  const long ready = TEMP_FAILURE_RETRY(poll(&waiting, 1, milliseconds));
  return ready > 0 ? 0 : ready == 0 ? ETIMEDOUT : errno;
}

napi_value ReceiveCaller(napi_env env, napi_callback_info info) {
  int32_t values[2];
  if (!Integers(env, info, values)) return TypeError(env, "receiveCaller(socket, milliseconds) takes two integers");
  if (const int error = Wait(values[0], values[1]); error != 0) return Integer(env, -error);
  char word = 0;
  iovec data = {&word, 1};
  int caller = -1;
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof caller)];
  msghdr message = {};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;
  const ssize_t length = recvmsg(values[0], &message, MSG_CMSG_CLOEXEC);
  if (length <= 0) return Integer(env, length < 0 ? -errno : -ECONNRESET);
  const cmsghdr* header = CMSG_FIRSTHDR(&message);
  if (header == nullptr || header->cmsg_type != SCM_RIGHTS) return Integer(env, 0);
  memcpy(&caller, CMSG_DATA(header), sizeof caller);
  return Integer(env, caller);
}

napi_value ReceiveCall(napi_env env, napi_callback_info info) {
  int32_t values[2];
  if (!Integers(env, info, values)) return TypeError(env, "receiveCall(socket, milliseconds) takes two integers");
  if (const int error = Wait(values[0], values[1]); error != 0) return Integer(env, error);
  std::vector<char> request(kMaxRequest);
  iovec data = {request.data(), request.size()};
  alignas(cmsghdr) char control[CMSG_SPACE(kStreams * sizeof(int))];
  msghdr message = {};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;
  const ssize_t length = recvmsg(values[0], &message, MSG_CMSG_CLOEXEC);
  if (length < 0) return Integer(env, errno);
  int streams[kStreams];
  const cmsghdr* header = CMSG_FIRSTHDR(&message);
  if (length == 0 || header == nullptr || header->cmsg_type != SCM_RIGHTS ||
      header->cmsg_len != CMSG_LEN(sizeof streams) || (message.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) != 0) {
    return Integer(env, ECONNRESET);
  }
  memcpy(streams, CMSG_DATA(header), sizeof streams);
  napi_value result;
  napi_value text;
  napi_value list;
  bool made = napi_create_object(env, &result) == napi_ok &&
              napi_create_string_utf8(env, request.data(), static_cast<size_t>(length), &text) == napi_ok &&
              napi_set_named_property(env, result, "request", text) == napi_ok &&
              napi_create_array_with_length(env, kStreams, &list) == napi_ok;
  for (uint32_t index = 0; made && index < kStreams; ++index) {
    made = napi_set_element(env, list, index, Integer(env, streams[index])) == napi_ok;
  }
  return made && napi_set_named_property(env, result, "streams", list) == napi_ok ? result : nullptr;
}

napi_value TakeStreams(napi_env env, napi_callback_info info) {
  int32_t values[2];
  if (!Integers(env, info, values)) return TypeError(env, "takeStreams(input, others) takes two integers");
  const auto [input, others] = values;
  const bool taken = dup2(input, 0) >= 0 && dup2(others, 1) >= 0 && dup2(others, 2) >= 0;
  return Integer(env, taken ? 0 : errno);
}

napi_value CloseOnExec(napi_env env, napi_callback_info) {
  DIR* const folder = opendir("/proc/self/fd");
  if (folder == nullptr) return Integer(env, errno);
  while (const dirent* entry = readdir(folder)) {
    const int descriptor = atoi(entry->d_name);
    if (descriptor > 2) fcntl(descriptor, F_SETFD, FD_CLOEXEC);
  }
  closedir(folder);
  return Integer(env, 0);
}

}  // namespace

const Function kStandbyFunctions[kStandbyFunctionCount] = {
    {"receiveCaller", ReceiveCaller},
    {"receiveCall", ReceiveCall},
    {"takeStreams", TakeStreams},
    {"closeOnExec", CloseOnExec},
};
