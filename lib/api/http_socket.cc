#include "api/http_socket.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>

namespace sp::api {

namespace {

constexpr int stream_type = SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK;

using AddressList = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

AddressList look_up(const io::Address& address) {
  const addrinfo hints{.ai_flags = AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  (void)::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found);
  return {found, ::freeaddrinfo};
}

// Calls bind(2) or connect(2) for a new socket.
Result<os::Fd> unix_socket(const std::string& path, int (*call)(int, const sockaddr*, socklen_t)) {
  const size_t slash = path.rfind('/');
  SP_TRY(const os::Fd directory, os::open_fd(path.substr(0, slash + 1), O_PATH | O_DIRECTORY));
  sockaddr_un address{.sun_family = AF_UNIX};
  const std::string name =
      path.size() < sizeof address.sun_path
          ? path
          : fmt::format("/proc/self/fd/{}{}", directory.number(), path.substr(slash));
  name.copy(address.sun_path, sizeof address.sun_path - 1);
  os::Fd socket(::socket(AF_UNIX, stream_type, 0));
  // The file that bind(2) creates gets the mode of the socket.
  if (!socket || ::fchmod(socket.number(), S_IRUSR | S_IWUSR) != 0 ||
      call(socket.number(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return os::system_error(path, errno);
  return socket;
}

}  // namespace

std::vector<io::Address> resolve(const io::Address& address) {
  if (address.host.starts_with('/')) return {address};
  std::vector<io::Address> addresses;
  const AddressList found = look_up(address);
  for (const addrinfo* one = found.get(); one != nullptr; one = one->ai_next) {
    char host[NI_MAXHOST];
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, host, sizeof host, nullptr, 0,
                      NI_NUMERICHOST) == 0)
      addresses.push_back({host, address.port});
  }
  return addresses;
}

Result<os::Fd> begin_connection(const io::Address& address) {
  if (address.host.starts_with('/')) return unix_socket(address.host, ::connect);
  const AddressList found = look_up(address);
  if (!found) return Error(Code::invalid, address.text() + " is no address");
  os::Fd socket(::socket(found->ai_family, stream_type, 0));
  const int yes = 1;
  if (!socket || ::setsockopt(socket.number(), IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes) != 0 ||
      (::connect(socket.number(), found->ai_addr, found->ai_addrlen) != 0 && errno != EINPROGRESS))
    return os::system_error(address.text(), errno);
  return socket;
}

Result<os::Fd> listen_locally(const std::string& path) {
  if (unix_socket(path, ::connect).ok())
    return Error(Code::exists, "another process listens on " + path);
  ::unlink(path.c_str());
  SP_TRY(os::Fd socket, unix_socket(path, ::bind));
  if (::listen(socket.number(), SOMAXCONN) != 0) return os::system_error(path, errno);
  return socket;
}

}  // namespace sp::api
