#include "platform/io/linux/uring_exchange.h"

#include <liburing.h>

#include <cstring>
#include <string>
#include <vector>

namespace sp::io {

UringExchange::UringExchange(std::unique_ptr<io_uring> ring) : ring_(std::move(ring)) {}
UringExchange::~UringExchange() { io_uring_queue_exit(ring_.get()); }

Result<std::unique_ptr<UringExchange>> UringExchange::create() {
  auto ring = std::make_unique<io_uring>();
  if (const int result = io_uring_queue_init(2, ring.get(), 0); result < 0)
    return Error(Code::failed, std::string("io_uring cannot be set up: ") + std::strerror(-result));
  return std::unique_ptr<UringExchange>(new UringExchange(std::move(ring)));
}

Status UringExchange::consume_and_send(int socket, size_t request_bytes, const msghdr* reply) {
  // With MSG_DONTWAIT, the kernel runs both entries inside the submission and in their order. A
  // link between them would defer the second one to a point where a fatal signal cancels it.
  std::vector<std::byte> request(request_bytes);
  io_uring_sqe* entry = io_uring_get_sqe(ring_.get());
  io_uring_prep_recv(entry, socket, request.data(), request.size(), MSG_DONTWAIT);
  io_uring_sqe_set_data64(entry, request.size());
  if (reply != nullptr) {
    entry = io_uring_get_sqe(ring_.get());
    io_uring_prep_sendmsg(entry, socket, reply, MSG_DONTWAIT | MSG_NOSIGNAL);
    io_uring_sqe_set_data64(entry, reply->msg_iov->iov_len);
  }
  const int submitted = io_uring_submit(ring_.get());
  bool is_complete = submitted == (reply != nullptr ? 2 : 1);
  for (int seen = 0; seen < submitted;) {
    io_uring_cqe* done = nullptr;
    const int result = io_uring_wait_cqe(ring_.get(), &done);
    if (result == -EINTR) continue;
    SP_ASSERT(result == 0);
    is_complete = is_complete && done->res == static_cast<int>(done->user_data);
    io_uring_cqe_seen(ring_.get(), done);
    ++seen;
  }
  return is_complete ? Status() : Error(Code::closed, "the peer does not take its reply");
}

}  // namespace sp::io
