#include "tools/https/files_linux.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "platform/os/os_linux.h"

namespace sp::https {

Status update_file(const std::string& path, const std::string& text, cli::Secrecy secrecy) {
  if (const auto there = cli::read_text(path, secrecy); there.ok() && *there == text) return {};
  std::string part = path + '.' + std::string(6, 'X');  // the pattern of mkstemp(3)
  const os::Fd file(mkstemp(part.data()));
  if (!file) return os::system_error("create " + path, errno);
  const mode_t mode = secrecy == cli::Secrecy::secret ? 0600 : 0644;
  errno = ENOSPC;  // the reason for a short write
  if (fchmod(file.number(), mode) == 0 &&
      write(file.number(), text.data(), text.size()) == std::ssize(text) &&
      fsync(file.number()) == 0 && std::rename(part.c_str(), path.c_str()) == 0)
    return {};
  Error error = os::system_error("write " + path, errno);
  unlink(part.c_str());
  return error;
}

}  // namespace sp::https
