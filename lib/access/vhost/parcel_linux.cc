#include "access/vhost/parcel_linux.h"

#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <cstring>

#include "platform/io/linux/socket_path.h"

namespace sp::vhost {

namespace {

Result<sockaddr_un> socket_address(const std::string& path) {
  sockaddr_un address{.sun_family = AF_UNIX};
  if (path.size() >= sizeof address.sun_path)
    return Error(Code::invalid,
                 "the path " + path + " is too long: a socket has at most 107 bytes");
  path.copy(address.sun_path, path.size());
  return address;
}

}  // namespace

Envelope::Envelope(Bytes bytes, std::span<const int> files)
    : part_{const_cast<std::byte*>(bytes.data()), bytes.size()} {
  SP_ASSERT_OP(files.size(), <=, parcel_files_max);
  header_.msg_iov = &part_;
  header_.msg_iovlen = 1;
  if (files.empty()) return;
  header_.msg_control = control_;
  header_.msg_controllen = CMSG_SPACE(files.size_bytes());
  auto* const rights = reinterpret_cast<cmsghdr*>(control_);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(files.size_bytes());
  std::memcpy(CMSG_DATA(rights), files.data(), files.size_bytes());
}

Status send_parcel(const os::Fd& socket, Bytes bytes, std::span<const int> files) {
  const Envelope envelope(bytes, files);
  const ssize_t sent = ::sendmsg(socket.number(), &envelope.header(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (sent == static_cast<ssize_t>(bytes.size())) return {};
  return os::system_error("send a message", sent < 0 ? errno : ENOBUFS);
}

Result<Parcel> receive_parcel(const os::Fd& socket, size_t bytes_max, int flags) {
  Parcel parcel{std::vector<std::byte>(bytes_max), {}};
  iovec part{parcel.bytes.data(), bytes_max};
  alignas(cmsghdr) char control[CMSG_SPACE(parcel_files_max * sizeof(int))];
  msghdr header{
      .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
  const ssize_t size = ::recvmsg(socket.number(), &header, flags | MSG_CMSG_CLOEXEC);
  if (size < 0 && (errno == EAGAIN || errno == EINTR))
    return Error(Code::transient, "no message has arrived");
  if (size == 0 || (size < 0 && errno == ECONNRESET))
    return Error(Code::closed, "the other side has closed the connection");
  if (size < 0) return os::system_error("receive a message", errno);
  parcel.bytes.resize(static_cast<size_t>(size));
  for (cmsghdr* each = CMSG_FIRSTHDR(&header); each != nullptr; each = CMSG_NXTHDR(&header, each)) {
    if (each->cmsg_level != SOL_SOCKET || each->cmsg_type != SCM_RIGHTS) continue;
    const Bytes numbers(reinterpret_cast<std::byte*>(CMSG_DATA(each)),
                        each->cmsg_len - CMSG_LEN(0));
    for (size_t at = 0; at < numbers.size(); at += sizeof(int))
      parcel.files.emplace_back(load<int>(numbers.subspan(at)));
  }
  if ((header.msg_flags & MSG_CTRUNC) != 0) return os::system_error("receive descriptors", EMFILE);
  return parcel;
}

Result<os::Fd> listen_at(const std::string& path) {
  constexpr int backlog = 8;
  SP_TRY(const sockaddr_un address, socket_address(path));
  SP_CHECK(io::clear_socket_path(path));
  os::Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  // Linux gives the new file the mode of the socket.
  if (!socket || ::fchmod(socket.number(), 0600) != 0 ||
      ::bind(socket.number(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(socket.number(), backlog) != 0)
    return os::system_error("listen at " + path, errno);
  return socket;
}

Result<os::Fd> connect_to(const std::string& path) {
  SP_TRY(const sockaddr_un address, socket_address(path));
  os::Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket ||
      ::connect(socket.number(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return os::system_error("connect to " + path, errno);
  return socket;
}

}  // namespace sp::vhost
