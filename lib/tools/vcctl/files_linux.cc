#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>

#include "platform/os/program_linux.h"
#include "tools/vcctl/files.h"

namespace sp::vcctl {

namespace {

std::string setting(const char* name, const std::string& otherwise) {
  const char* const value = std::getenv(name);
  return value != nullptr && *value != 0 ? value : otherwise;
}

bool run_editor(const std::string& editor, const std::string& path) {
  const os::Program shell{.path = "/bin/sh", .words = {"sh", "-c", editor + " \"$1\"", "sh", path}};
  return os::run_program(shell).ok();
}

}  // namespace

Result<std::string> edited_file(const std::string& text) {
  std::string path = setting("TMPDIR", "/tmp") + "/sp-" + std::string(6, 'X') + ".conf";
  const int fd = mkstemps(path.data(), 5);
  if (fd < 0) return Error(Code::io, fmt::format("cannot make {}: {}", path, std::strerror(errno)));
  close(fd);
  const bool written = (std::ofstream(path) << text).flush().good();
  const std::string editor = setting("VISUAL", setting("EDITOR", "vi"));
  if (written && run_editor(editor, path)) return path;
  if (written)
    return Error(
        Code::failed,
        fmt::format("the editor '{}' failed: nothing is stored; the text is in {}", editor, path));
  remove_file(path);
  return Error(Code::io, fmt::format("cannot write {}", path));
}

void remove_file(const std::string& path) { unlink(path.c_str()); }

}  // namespace sp::vcctl
