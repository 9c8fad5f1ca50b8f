// SeatRequest: asks the drive service for the seat of one disk, and waits for its answer.
// Destroying it ends the asking. Thread rule: the reactor's thread.
#pragma once
#include <functional>

#include "platform/io/reactor.h"
#include "storage/nvme/link.h"

namespace sp::nvme {

class SeatRequest {
 public:
  struct Answer {
    Message message;  // `granted`, with the name that was asked for; or `by_kernel`
    std::unique_ptr<Link> link;
  };
  using Done = std::function<void(Result<Answer>)>;

  // `done` never runs inside the call, and may destroy the request. Code::refused: the disk is in
  // use, or the service has ended before its answer; ask again. Otherwise the errors of
  // Dialer::dial and of the service.
  SeatRequest(io::Reactor& reactor, Dialer& dialer, Name name, Done done);

 private:
  void hear(Message message);
  void end(Result<Answer> result);

  const Name name_;
  Done done_;
  std::unique_ptr<Link> link_;
  io::Timer timer_;
};

}  // namespace sp::nvme
