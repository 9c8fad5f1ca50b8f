#include "cluster/wire/detour.h"

#include <algorithm>
#include <cstring>

#include "cluster/wire/codec.h"
#include "platform/base/limits.h"

namespace sp::wire {

namespace {

constexpr uint32_t text_max = 200;
constexpr size_t piece_bytes_max = 128u << 10;
static_assert(piece_bytes_max <= limits::message_data_bytes_max);
static_assert(piece_bytes_max <= limits::detour_window_bytes);

}  // namespace

SP_BODY(DetourOpen) { c(m.to); }
SP_BODY(DetourTaken) { c(m.bytes); }
SP_BODY(DetourClosed) { c.text(m.text, text_max); }

class Detour::Socket final : public io::Socket {
 public:
  explicit Socket(std::shared_ptr<Detour> detour) : detour_(std::move(detour)) {}
  ~Socket() override { detour_->close(); }
  void receive(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    detour_->receive(into, std::move(done));
  }
  void send(std::span<const Bytes> parts, Callback<void(Status)> done) override {
    detour_->send(parts, std::move(done));
  }
  io::Address peer() const override { return detour_->peer_; }

 private:
  std::shared_ptr<Detour> detour_;
};

std::unique_ptr<io::Socket> Detour::socket() {
  return std::make_unique<Socket>(shared_from_this());
}

void Detour::say(MessageType type, std::vector<std::byte> body, Buffer data) {
  Message message;
  message.type = type;
  message.request = number_;
  message.body = std::move(body);
  message.data = std::move(data);
  say_(std::move(message));
}

// Completions never run inside the call that asked for them.
void Detour::turn(void (Detour::*work)()) {
  host_.reactor.post([self = shared_from_this(), work] { (self.get()->*work)(); });
}

void Detour::close() {
  if (closed_) return;
  closed_ = true;
  received_.reset();
  sent_.reset();
  parts_.clear();
  arrived_.clear();
  if (!over_) say(MessageType::detour_closed, encode(DetourClosed{}));
}

void Detour::end(Error why) {
  if (over_ || closed_) return;
  over_ = std::move(why);
  turn(&Detour::deliver);
  turn(&Detour::pump);
}

void Detour::take(const Message& message) {
  if (closed_ || over_) return;
  if (message.type == MessageType::detour_bytes) {
    arrived_bytes_ += message.data.size();
    if (!message.data || arrived_bytes_ > limits::detour_window_bytes)
      return end(Error(Code::invalid, "more came than the detour can hold"));
    arrived_.push_back(message.data);
    return deliver();
  }
  if (message.type == MessageType::detour_taken) {
    const auto body = decode<DetourTaken>(message.body);
    if (!body || body->bytes > on_their_way_)
      return end(Error(Code::invalid, "a malformed message of the detour"));
    on_their_way_ -= body->bytes;
    return pump();
  }
  const auto body = decode<DetourClosed>(message.body);
  end(Error(Code::closed, body && !body->text.empty() ? body->text : "the other end closed it"));
}

void Detour::receive(MutableBytes into, Callback<void(Result<size_t>)> done) {
  SP_ASSERT(!received_ && !into.empty());
  into_ = into;
  received_ = std::move(done);
  if (!arrived_.empty() || over_) turn(&Detour::deliver);
}

void Detour::deliver() {
  if (!received_) return;
  if (arrived_.empty()) {
    if (over_) received_.call_once(Error(*over_));
    return;
  }
  size_t size = 0;
  uint32_t emptied = 0;
  while (!arrived_.empty() && size < into_.size()) {
    const Bytes rest = arrived_.front().bytes().subspan(taken_);
    const size_t part = std::min(rest.size(), into_.size() - size);
    std::memcpy(into_.data() + size, rest.data(), part);
    size += part;
    taken_ += part;
    if (part < rest.size()) break;
    emptied += static_cast<uint32_t>(taken_);
    taken_ = 0;
    arrived_.pop_front();
  }
  arrived_bytes_ -= emptied;
  if (emptied != 0 && !over_) say(MessageType::detour_taken, encode(DetourTaken{emptied}));
  received_.call_once(size);
}

void Detour::send(std::span<const Bytes> parts, Callback<void(Status)> done) {
  SP_ASSERT(!sent_);
  for (const Bytes part : parts) {
    if (!part.empty()) parts_.push_back(part);
  }
  sent_ = std::move(done);
  turn(&Detour::pump);
}

void Detour::pump() {
  if (!sent_) return;
  if (over_) return sent_.call_once(Status(*over_));
  while (!parts_.empty() && on_their_way_ < limits::detour_window_bytes) {
    const size_t room = std::min(piece_bytes_max, limits::detour_window_bytes - on_their_way_);
    size_t size = 0;
    for (auto part = parts_.begin(); part != parts_.end() && size < room; ++part)
      size += part->size();
    Buffer piece = Buffer::allocate(std::min(size, room));
    for (size_t at = 0; at < piece.size();) {
      Bytes& part = parts_.front();
      const size_t copied = std::min(part.size(), piece.size() - at);
      std::memcpy(piece.data() + at, part.data(), copied);
      at += copied;
      part = part.subspan(copied);
      if (part.empty()) parts_.pop_front();
    }
    on_their_way_ += piece.size();
    say(MessageType::detour_bytes, {}, std::move(piece));
  }
  if (parts_.empty()) sent_.call_once(Status());
}

}  // namespace sp::wire
