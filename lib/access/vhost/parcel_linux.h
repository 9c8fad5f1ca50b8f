// Parcels: bytes together with file descriptors, over Unix sockets. Thread rule: any one thread.
#pragma once
#include <sys/socket.h>

#include <span>
#include <string>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/os/os_linux.h"

namespace sp::vhost {

constexpr size_t parcel_files_max = 250;  // Linux passes 253 in one message

struct Parcel {
  std::vector<std::byte> bytes;
  std::vector<os::Fd> files;
};

// The argument of sendmsg(2). It refers to `bytes`.
class Envelope {
 public:
  Envelope(Bytes bytes, std::span<const int> files);
  Envelope(const Envelope&) = delete;
  Envelope& operator=(const Envelope&) = delete;
  const msghdr& header() const { return header_; }

 private:
  iovec part_;
  alignas(cmsghdr) char control_[CMSG_SPACE(parcel_files_max * sizeof(int))] = {};
  msghdr header_{};
};

// Sends everything, or fails. It never blocks.
Status send_parcel(const os::Fd& socket, Bytes bytes, std::span<const int> files = {});
// `flags` as of recvmsg(2). Code::transient: nothing has arrived. Code::closed: nothing will.
Result<Parcel> receive_parcel(const os::Fd& socket, size_t bytes_max, int flags);

// A socket that only its owner may connect to. It replaces the socket file of a dead process.
Result<os::Fd> listen_at(const std::string& path);
Result<os::Fd> connect_to(const std::string& path);

}  // namespace sp::vhost
