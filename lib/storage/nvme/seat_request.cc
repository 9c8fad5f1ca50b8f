#include "storage/nvme/seat_request.h"

namespace sp::nvme {

SeatRequest::SeatRequest(io::Reactor& reactor, Dialer& dialer, Name name, Done done)
    : name_(std::move(name)), done_(std::move(done)), timer_(reactor) {
  auto link = dialer.dial();
  if (!link.ok()) {
    timer_.arm({}, [this, error = std::move(link).error()]() mutable { end(std::move(error)); });
    return;
  }
  link_ = std::move(link).value();
  link_->listen([this](Message message) { hear(std::move(message)); },
                [this] { end(Error(Code::refused, "the drive service has ended")); });
  link_->send({.verb = Verb::open, .name = name_});
}

void SeatRequest::hear(Message message) {
  if (message.verb == Verb::refused) return end(Error(message.code, message.text));
  if (message.verb != Verb::by_kernel && (message.verb != Verb::granted || !message.device))
    return end(Error(Code::failed, "the drive service gives an answer that makes no sense"));
  message.name = name_;
  end(Answer{std::move(message), std::move(link_)});
}

void SeatRequest::end(Result<Answer> result) {
  link_.reset();
  if (!result.ok()) result = std::move(result).error().with(name_.text());
  const Done done = std::move(done_);
  done(std::move(result));
}

}  // namespace sp::nvme
