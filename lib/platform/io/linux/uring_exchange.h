// UringExchange: consumes a request from a socket and sends its reply, in one system call that does
// not block. A process that is killed has then done both or neither. So a successor that inherits
// the socket knows whether a reply is due. Thread rule: one thread.
#pragma once
#include <cstddef>
#include <memory>

#include "platform/base/result.h"

struct io_uring;
struct msghdr;

namespace sp::io {

class UringExchange {
 public:
  static Result<std::unique_ptr<UringExchange>> create();
  ~UringExchange();

  // The request has arrived already. `reply` has one part, or is null.
  // Code::closed: the peer is gone, or does not read its replies.
  Status consume_and_send(int socket, size_t request_bytes, const msghdr* reply);

 private:
  explicit UringExchange(std::unique_ptr<io_uring> ring);
  std::unique_ptr<io_uring> ring_;
};

}  // namespace sp::io
