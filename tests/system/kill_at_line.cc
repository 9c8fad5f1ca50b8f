// For LD_PRELOAD: kills processes when this one has logged a line, and before it goes on. So a test
// can hit a step that lasts microseconds.
//
// SP_KILL_ORDER names a file, which a test may put in place at any time. Its first line is a text,
// and its second line has process ids. The first process that logs the text removes the file and
// kills them, itself last.
#include <dlfcn.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>

namespace {

void obey_order(std::string_view logged) {
  static const char* const path = std::getenv("SP_KILL_ORDER");
  if (path == nullptr) return;
  std::ifstream order(path);
  std::string text;
  if (!std::getline(order, text) || logged.find(text) == logged.npos || unlink(path) != 0) return;
  bool is_victim = false;
  for (pid_t pid = 0; order >> pid && pid > 1;) {
    if (pid == getpid())
      is_victim = true;
    else
      kill(pid, SIGKILL);
  }
  if (is_victim) kill(getpid(), SIGKILL);
}

}  // namespace

extern "C" size_t fwrite(const void* data, size_t size, size_t count, FILE* file) {
  static const auto next = reinterpret_cast<decltype(&fwrite)>(dlsym(RTLD_NEXT, "fwrite"));
  const size_t written = next(data, size, count, file);
  if (file == stderr) obey_order({static_cast<const char*>(data), size * count});
  return written;
}
