// For LD_PRELOAD: the process is killed just before it sends the SP_DIE_AT-th change to the control
// API, not counting those of locks. So a test can interrupt a command after each of its steps.
#include <dlfcn.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <string_view>

namespace {

// What the process starts is left alone.
long changes_to_live() {
  const char* const text = std::getenv("SP_DIE_AT");
  const long count = text == nullptr ? 0 : std::strtol(text, nullptr, 10);
  unsetenv("SP_DIE_AT");
  return count;
}

std::atomic<long> changes_left = changes_to_live();

void count_change(const void* data, size_t size) {
  std::string_view line(static_cast<const char*>(data), size);
  line = line.substr(0, line.find('\r'));
  if (line.starts_with("POST ") && line.find("-lock") == line.npos &&
      line.find("/dr-test.") == line.npos && --changes_left == 0)
    kill(getpid(), SIGKILL);
}

}  // namespace

extern "C" int SSL_write(void* session, const void* data, int size) {
  static const auto next = reinterpret_cast<decltype(&SSL_write)>(dlsym(RTLD_NEXT, "SSL_write"));
  count_change(data, static_cast<size_t>(size));
  return next(session, data, size);
}

extern "C" ssize_t send(int socket, const void* data, size_t size, int flags) {
  count_change(data, size);
  return syscall(SYS_sendto, socket, data, size, flags, nullptr, 0);
}
