#include "platform/io/packet_linux.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace sp::io {

namespace {

constexpr size_t packet_control_bytes = CMSG_SPACE(packet_files_max * sizeof(int));

std::vector<OwnedFd> files_of_packet(msghdr& header) {
  std::vector<OwnedFd> files;
  for (cmsghdr* part = CMSG_FIRSTHDR(&header); part != nullptr; part = CMSG_NXTHDR(&header, part)) {
    if (part->cmsg_level != SOL_SOCKET || part->cmsg_type != SCM_RIGHTS) continue;
    for (size_t at = 0; at < part->cmsg_len - CMSG_LEN(0); at += sizeof(int)) {
      int number = -1;
      std::memcpy(&number, CMSG_DATA(part) + at, sizeof number);
      files.emplace_back(number);
    }
  }
  return files;
}

}  // namespace

std::string run_path(std::string_view name) {
  const char* const given = std::getenv("SP_RUN_DIR");
  const std::string directory = given != nullptr && *given != '\0' ? given : "/run/sp";
  return directory + '/' + std::string(name);
}

void set_packet_timeout(int socket, std::chrono::seconds timeout) {
  const timeval limit{.tv_sec = timeout.count(), .tv_usec = 0};
  for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
    ::setsockopt(socket, SOL_SOCKET, option, &limit, sizeof limit);
}

Result<OwnedFd> connect_for_packets(const std::string& path, std::chrono::seconds timeout) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return system_error(path, "connect", ENAMETOOLONG);
  path.copy(address.sun_path, path.size());
  OwnedFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  if (socket.get() < 0) return system_error(path, "create a socket", errno);
  set_packet_timeout(socket.get(), timeout);
  while (::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
    if (errno != EINTR) return system_error(path, "connect", errno);
  return socket;
}

Result<OwnedFd> socket_from_systemd(const std::string& unit) {
  constexpr int first_passed = 3;
  const char* const process = std::getenv("LISTEN_PID");
  if (process == nullptr || process != std::to_string(::getpid()) ||
      ::fcntl(first_passed, F_SETFD, FD_CLOEXEC) != 0 || ::fcntl(first_passed, F_SETFL, 0) != 0)
    return Error(Code::invalid, "only systemd runs this verb: run 'systemctl start " + unit + "'");
  return OwnedFd(first_passed);
}

Status send_packet(int socket, const std::vector<std::string>& words,
                   const std::vector<int>& files) {
  SP_ASSERT(!words.empty() && files.size() <= packet_files_max);
  std::string bytes;
  for (const std::string& word : words) bytes += word + '\0';
  iovec part{bytes.data(), bytes.size()};
  alignas(cmsghdr) char control[packet_control_bytes] = {};
  msghdr header{.msg_iov = &part, .msg_iovlen = 1};
  if (!files.empty()) {
    const size_t size = files.size() * sizeof(int);
    header.msg_control = control;
    header.msg_controllen = CMSG_SPACE(size);
    auto* const rights = reinterpret_cast<cmsghdr*>(control);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(size);
    std::memcpy(CMSG_DATA(rights), files.data(), size);
  }
  while (::sendmsg(socket, &header, MSG_NOSIGNAL) < 0)
    if (errno != EINTR) return Error(Code::closed, std::strerror(errno));
  return {};
}

Result<Packet> receive_packet(int socket) {
  char bytes[packet_bytes_max];
  iovec part{bytes, sizeof bytes};
  alignas(cmsghdr) char control[packet_control_bytes];
  msghdr header{
      .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
  ssize_t size = 0;
  while ((size = ::recvmsg(socket, &header, MSG_CMSG_CLOEXEC)) < 0) {
    if (errno == EAGAIN) return Error(Code::timed_out, "no message arrived in time");
    if (errno != EINTR) return Error(Code::closed, std::strerror(errno));
  }
  Packet packet{.files = files_of_packet(header)};
  if (size == 0) return Error(Code::closed, "the other process closed the connection");
  if ((header.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) != 0 || bytes[size - 1] != '\0')
    return Error(Code::invalid, "the message is malformed or too large");
  for (const char* word = bytes; word < bytes + size; word += packet.words.back().size() + 1)
    packet.words.emplace_back(word);
  return packet;
}

}  // namespace sp::io
