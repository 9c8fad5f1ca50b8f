#include "platform/io/linux/socket_path.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>

#include "platform/io/linux/file_lock.h"

namespace sp::io {

namespace {

std::string_view kind_of(mode_t mode) {
  switch (mode & S_IFMT) {
    case S_IFREG: return "a file";
    case S_IFDIR: return "a folder";
    case S_IFLNK: return "a symbolic link";
    case S_IFIFO: return "a pipe";
    case S_IFBLK:
    case S_IFCHR: return "a device";
    default: return "something else";
  }
}

}  // namespace

Status clear_socket_path(const std::string& path) {
  struct stat there {};
  if (lstat(path.c_str(), &there) != 0) return {};  // who listens there hears why that cannot be
  if (!S_ISSOCK(there.st_mode)) {
    return Error(Code::exists,
                 fmt::format("{} is {}, no socket, and stays as it is: name another path for the "
                             "socket, or move away what is there",
                             path, kind_of(there.st_mode)));
  }
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return {};
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  // One that lives sees a connection that ends at once.
  const OwnedFd fd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (fd.get() < 0) return {};
  const bool dead =
      connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
      errno == ECONNREFUSED;
  if (dead && unlink(path.c_str()) != 0 && errno != ENOENT)
    return system_error(path, "remove the socket of a dead process", errno);
  return {};
}

}  // namespace sp::io
