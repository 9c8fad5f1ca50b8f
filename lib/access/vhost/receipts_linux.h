// Receipts: answers each request on a socket exactly once, even if this process is killed and a
// successor inherits the socket.
//
// The reply is sent first, and the request is consumed afterwards. The Receipts lie in memory that
// the successor maps. Each of the two system calls stores its own result there, so no moment exists
// at which a step is done and not recorded. This is a format, and starts as zeros.
// Thread rule: one thread.
#pragma once
#include <sys/socket.h>

#include "platform/os/os_linux.h"

namespace sp::vhost {

class Receipts {
 public:
  // The request has arrived already. `reply` has one part, or is null.
  // Code::closed: the peer is gone, or does not read its replies.
  Status reply_and_consume(const os::Fd& socket, size_t request_bytes, const msghdr* reply);
  // Consumes a request that a predecessor has answered. Call it before the first look at the
  // socket.
  Status settle(const os::Fd& socket);

 private:
  Status consume(const os::Fd& socket);
  void clear();

  uint64_t request_bytes_;
  mmsghdr sent_, consumed_;
};
static_assert(sizeof(Receipts) == 136);

}  // namespace sp::vhost
