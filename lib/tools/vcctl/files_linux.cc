#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>

#include "backup/volumecare/sections.h"
#include "platform/os/program_linux.h"
#include "tools/cli/text_file.h"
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

Result<std::string> read_file(const std::string& path) {
  const int fd = path == "-" ? dup(STDIN_FILENO) : open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0)
    return Error(errno == ENOENT ? Code::not_found : Code::failed,
                 fmt::format("cannot open {}: {}", path, std::strerror(errno)));
  constexpr size_t bytes_max = 2 * care::sectioned_bytes_max + 2;  // in UTF-16
  std::string bytes;
  char chunk[4096];
  ssize_t got = 0;
  while (bytes.size() <= bytes_max && (got = read(fd, chunk, sizeof chunk)) > 0)
    bytes.append(chunk, static_cast<size_t>(got));
  const int number = errno;
  close(fd);
  if (got < 0)
    return Error(Code::invalid, fmt::format("cannot read {}: {}", path, std::strerror(number)));
  if (bytes.size() > bytes_max)
    return Error(Code::invalid,
                 fmt::format("{} is larger than {} KiB", path, care::sectioned_bytes_max >> 10));
  return cli::text_of(bytes);
}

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
