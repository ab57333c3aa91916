// System calls that Node lacks. index.ts describes them.
//
//   flock(fd, operation) -> 0, or the errno. Callers pass LOCK_NB and wait between tries, because a
//     blocking flock would stop the event loop.
//   lockByte(fd, offset, type) -> 0, or the errno
//   syslog(priority, text)
//   getXattr(fd, name) -> the extended attribute's text, or the errno
//   setXattr(fd, name, text) -> 0, or the errno
//   exchange(path, other) -> 0, or the errno
//   setDeadline(milliseconds, fd, answer, line, launcher, exitCode, continues)
//   endDeadline()
//   allowDeadline()
//   exit(code)
//   alignedBuffer(length) -> memory that is aligned to a page
//   remount(path, flags) -> 0, or the errno
//   isClockSynchronised() -> a boolean
//   giveWatchdogTime(fd, least, most) -> the watchdog's timeout, or minus the errno
//   setRealTime(thread, isOn) -> 0, or the errno
//
// sockets.h and standby.h have more functions.
#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <node_api.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/timex.h>
#include <sys/xattr.h>
#include <syslog.h>
#include <unistd.h>

#include <string>
#include <utility>

#include "deadline.h"
#include "log.h"
#include "real-time.h"
#include "sockets.h"
#include "standby.h"

namespace {

template <size_t count>
bool Arguments(napi_env env, napi_callback_info info, napi_value (&argv)[count]) {
  size_t argc = count;
  return napi_get_cb_info(env, info, &argc, argv, nullptr, nullptr) == napi_ok && argc == count;
}

bool Text(napi_env env, napi_value value, std::string& text) {
  size_t length = 0;
  if (napi_get_value_string_utf8(env, value, nullptr, 0, &length) != napi_ok) return false;
  text.resize(length + 1);
  if (napi_get_value_string_utf8(env, value, text.data(), text.size(), &length) != napi_ok) return false;
  text.resize(length);
  return true;
}

napi_value Flock(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  int32_t fd = -1;
  int32_t operation = 0;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &fd) != napi_ok ||
      napi_get_value_int32(env, argv[1], &operation) != napi_ok) {
    napi_throw_type_error(env, nullptr, "flock(fd, operation) takes two integers");
    return nullptr;
  }
  int error = 0;
  do {
    error = flock(fd, operation) == 0 ? 0 : errno;
  } while (error == EINTR);
  napi_value result;
  return napi_create_int32(env, error, &result) == napi_ok ? result : nullptr;
}

napi_value LockByte(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  int32_t fd = -1;
  int64_t offset = 0;
  int32_t type = 0;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &fd) != napi_ok ||
      napi_get_value_int64(env, argv[1], &offset) != napi_ok || offset < 0 ||
      napi_get_value_int32(env, argv[2], &type) != napi_ok) {
    napi_throw_type_error(env, nullptr, "lockByte(fd, offset, type) takes three integers");
    return nullptr;
  }
  struct flock range = {};
  range.l_type = static_cast<short>(type);
  range.l_whence = SEEK_SET;
  range.l_start = offset;
  range.l_len = 1;
  const int error = fcntl(fd, F_OFD_SETLK, &range) == 0 ? 0 : errno;
  napi_value result;
  return napi_create_int32(env, error, &result) == napi_ok ? result : nullptr;
}

napi_value Syslog(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  int32_t priority = 0;
  std::string text;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &priority) != napi_ok ||
      !Text(env, argv[1], text)) {
    napi_throw_type_error(env, nullptr, "syslog(priority, text) takes an integer and a string");
    return nullptr;
  }
  Log(priority, text);
  return nullptr;
}

napi_value GetXattr(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  int32_t fd = -1;
  std::string name;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &fd) != napi_ok ||
      !Text(env, argv[1], name)) {
    napi_throw_type_error(env, nullptr, "getXattr(fd, name) takes an integer and a string");
    return nullptr;
  }
  char text[4096];
  const ssize_t length = fgetxattr(fd, name.c_str(), text, sizeof text);
  napi_value result;
  const napi_status made = length < 0 ? napi_create_int32(env, errno, &result)
                                      : napi_create_string_utf8(env, text, static_cast<size_t>(length), &result);
  return made == napi_ok ? result : nullptr;
}

napi_value SetXattr(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  int32_t fd = -1;
  std::string name;
  std::string text;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &fd) != napi_ok ||
      !Text(env, argv[1], name) || !Text(env, argv[2], text)) {
    napi_throw_type_error(env, nullptr, "setXattr(fd, name, text) takes an integer and two strings");
    return nullptr;
  }
  const int error = fsetxattr(fd, name.c_str(), text.data(), text.size(), 0) == 0 ? 0 : errno;
  napi_value result;
  return napi_create_int32(env, error, &result) == napi_ok ? result : nullptr;
}

napi_value Exchange(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  std::string path;
  std::string other;
  if (!Arguments(env, info, argv) || !Text(env, argv[0], path) || !Text(env, argv[1], other)) {
    napi_throw_type_error(env, nullptr, "exchange(path, other) takes two strings");
    return nullptr;
  }
  const int error =
      renameat2(AT_FDCWD, path.c_str(), AT_FDCWD, other.c_str(), RENAME_EXCHANGE) == 0 ? 0 : errno;
  napi_value result;
  return napi_create_int32(env, error, &result) == napi_ok ? result : nullptr;
}

napi_value IsClockSynchronised(napi_env env, napi_callback_info) {
  timex clock = {};
  const int state = adjtimex(&clock);
  napi_value result;
  return napi_get_boolean(env, state >= 0 && state != TIME_ERROR, &result) == napi_ok ? result : nullptr;
}

napi_value GiveWatchdogTime(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  int32_t fd = -1;
  int32_t least = 0;
  int32_t most = 0;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &fd) != napi_ok ||
      napi_get_value_int32(env, argv[1], &least) != napi_ok || napi_get_value_int32(env, argv[2], &most) != napi_ok) {
    return TypeError(env, "giveWatchdogTime(fd, least, most) takes three integers");
  }
  int now = 0;
  if (ioctl(fd, WDIOC_GETTIMEOUT, &now) != 0) return Integer(env, -errno);
  if (now >= least && now <= most) return Integer(env, now);
  int wanted = now < least ? least : most;
  // The driver returns the timeout that it has set.
  return Integer(env, ioctl(fd, WDIOC_SETTIMEOUT, &wanted) == 0 ? wanted : now);
}

napi_value SetRealTime(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  int32_t thread = 0;
  bool is_on = false;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &thread) != napi_ok ||
      napi_get_value_bool(env, argv[1], &is_on) != napi_ok) {
    return TypeError(env, "setRealTime(thread, isOn) takes an integer and a boolean");
  }
  if (is_on) return Integer(env, EnterRealTime(thread));
  const sched_param none{};
  return Integer(env, sched_setscheduler(thread, SCHED_OTHER, &none) == 0 ? 0 : errno);
}

napi_value Remount(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  std::string path;
  uint32_t flags = 0;
  if (!Arguments(env, info, argv) || !Text(env, argv[0], path) ||
      napi_get_value_uint32(env, argv[1], &flags) != napi_ok) {
    napi_throw_type_error(env, nullptr, "remount(path, flags) takes a string and an integer");
    return nullptr;
  }
  const int error = mount(nullptr, path.c_str(), nullptr, MS_REMOUNT | flags, nullptr) == 0 ? 0 : errno;
  napi_value result;
  return napi_create_int32(env, error, &result) == napi_ok ? result : nullptr;
}

napi_value SetDeadline(napi_env env, napi_callback_info info) {
  napi_value argv[7];
  int64_t milliseconds = 0;
  int32_t fd = -1;
  std::string answer;
  std::string line;
  int32_t launcher = 0;
  int32_t exit_code = 1;
  bool continues = false;
  if (!Arguments(env, info, argv) || napi_get_value_int64(env, argv[0], &milliseconds) != napi_ok ||
      napi_get_value_int32(env, argv[1], &fd) != napi_ok || !Text(env, argv[2], answer) ||
      !Text(env, argv[3], line) || napi_get_value_int32(env, argv[4], &launcher) != napi_ok ||
      napi_get_value_int32(env, argv[5], &exit_code) != napi_ok ||
      napi_get_value_bool(env, argv[6], &continues) != napi_ok) {
    napi_throw_type_error(env, nullptr,
                          "setDeadline(milliseconds, fd, answer, line, launcher, exitCode, continues) got a wrong type");
    return nullptr;
  }
  if (!Deadline::Get().Set(static_cast<uint64_t>(milliseconds), fd, std::move(answer), std::move(line),
                           launcher, exit_code, continues)) {
    napi_throw_error(env, nullptr, "this host starts no more threads");
  }
  return nullptr;
}

napi_value EndDeadline(napi_env, napi_callback_info) {
  Deadline::Get().End();
  return nullptr;
}

napi_value AllowDeadline(napi_env, napi_callback_info) {
  Deadline::Get().Allow();
  return nullptr;
}

napi_value Exit(napi_env env, napi_callback_info info) {
  napi_value argv[1];
  int32_t code = 0;
  if (!Arguments(env, info, argv) || napi_get_value_int32(env, argv[0], &code) != napi_ok) {
    napi_throw_type_error(env, nullptr, "exit(code) takes an integer");
    return nullptr;
  }
  _exit(code);
}

napi_value AlignedBuffer(napi_env env, napi_callback_info info) {
  constexpr size_t kAlignment = 4096;
  napi_value argv[1];
  uint32_t length = 0;
  if (!Arguments(env, info, argv) || napi_get_value_uint32(env, argv[0], &length) != napi_ok || length == 0) {
    napi_throw_type_error(env, nullptr, "alignedBuffer(length) takes a positive integer");
    return nullptr;
  }
  void* memory = nullptr;
  if (posix_memalign(&memory, kAlignment, length) != 0) {
    napi_throw_error(env, nullptr, "this process gets no more memory");
    return nullptr;
  }
  memset(memory, 0, length);
  napi_value result;
  const napi_status made = napi_create_external_buffer(
      env, length, memory, [](napi_env, void* data, void*) { free(data); }, nullptr, &result);
  if (made == napi_ok) return result;
  free(memory);
  return nullptr;
}

bool Export(napi_env env, napi_value exports, const char* name, napi_callback callback) {
  napi_value function;
  return napi_create_function(env, name, NAPI_AUTO_LENGTH, callback, nullptr, &function) == napi_ok &&
         napi_set_named_property(env, exports, name, function) == napi_ok;
}

}  // namespace

NAPI_MODULE_INIT() {
  for (const auto& [name, callback] : kSocketFunctions) {
    if (!Export(env, exports, name, callback)) return nullptr;
  }
  for (const auto& [name, callback] : kStandbyFunctions) {
    if (!Export(env, exports, name, callback)) return nullptr;
  }
  return Export(env, exports, "flock", Flock) && Export(env, exports, "lockByte", LockByte) && Export(env, exports, "syslog", Syslog) &&
                 Export(env, exports, "getXattr", GetXattr) && Export(env, exports, "setXattr", SetXattr) &&
                 Export(env, exports, "exchange", Exchange) &&
                 Export(env, exports, "isClockSynchronised", IsClockSynchronised) &&
                 Export(env, exports, "giveWatchdogTime", GiveWatchdogTime) &&
                 Export(env, exports, "remount", Remount) &&
                 Export(env, exports, "setRealTime", SetRealTime) &&
                 Export(env, exports, "setDeadline", SetDeadline) &&
                 Export(env, exports, "endDeadline", EndDeadline) &&
                 Export(env, exports, "allowDeadline", AllowDeadline) && Export(env, exports, "exit", Exit) &&
                 Export(env, exports, "alignedBuffer", AlignedBuffer)
             ? exports
             : nullptr;
}
