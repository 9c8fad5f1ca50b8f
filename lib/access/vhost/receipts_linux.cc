#include "access/vhost/receipts_linux.h"

#include <vector>

namespace sp::vhost {

Status Receipts::reply_and_consume(const os::Fd& socket, size_t request_bytes,
                                   const msghdr* reply) {
  request_bytes_ = request_bytes;
  if (reply != nullptr) {
    sent_.msg_hdr = *reply;
    ::sendmmsg(socket.number(), &sent_, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent_.msg_len != reply->msg_iov->iov_len)
      return Error(Code::closed, "the peer does not take its reply");
  }
  return consume(socket);
}

Status Receipts::settle(const os::Fd& socket) {
  if (sent_.msg_len != 0 && consumed_.msg_len == 0) return consume(socket);
  clear();
  return {};
}

Status Receipts::consume(const os::Fd& socket) {
  std::vector<std::byte> request(request_bytes_);
  iovec part{request.data(), request.size()};
  consumed_.msg_hdr = {.msg_iov = &part, .msg_iovlen = 1};
  ::recvmmsg(socket.number(), &consumed_, 1, MSG_DONTWAIT, nullptr);
  consumed_.msg_hdr = {};
  if (consumed_.msg_len != request.size()) return Error(Code::closed, "the peer is gone");
  clear();
  return {};
}

// In the other order, a successor could consume the next request without an answer.
void Receipts::clear() {
  __atomic_store_n(&sent_.msg_len, 0, __ATOMIC_SEQ_CST);
  __atomic_store_n(&consumed_.msg_len, 0, __ATOMIC_SEQ_CST);
}

}  // namespace sp::vhost
