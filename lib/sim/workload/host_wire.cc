#include "sim/workload/host_wire.h"

#include <algorithm>

#include "platform/base/checksum.h"

namespace sp::sim {

namespace {
constexpr size_t line_receive_bytes = 16384;
}

Octets& Octets::put_little(size_t at, size_t width, uint64_t value) {
  for (size_t i = 0; i < width; ++i) bytes.at(at + i) = static_cast<std::byte>(value >> 8 * i);
  return *this;
}

Octets& Octets::put_big(size_t at, size_t width, uint64_t value) {
  for (size_t i = 0; i < width; ++i)
    bytes.at(at + width - 1 - i) = static_cast<std::byte>(value >> 8 * i);
  return *this;
}

Octets& Octets::put(size_t at, Bytes from) {
  SP_ASSERT_OP(at + from.size(), <=, bytes.size());
  std::ranges::copy(from, bytes.data() + at);
  return *this;
}

Octets& Octets::append(Bytes from) {
  bytes.insert(bytes.end(), from.begin(), from.end());
  return *this;
}

Octets& Octets::append_digest(Bytes of) {
  const uint32_t digest = crc32c(of);
  return append(struct_bytes(digest));
}

uint64_t little_at(Bytes bytes, size_t at, size_t width) {
  uint64_t value = 0;
  for (size_t i = 0; i < width && at + i < bytes.size(); ++i)
    value |= static_cast<uint64_t>(bytes[at + i]) << 8 * i;
  return value;
}

uint64_t big_at(Bytes bytes, size_t at, size_t width) {
  uint64_t value = 0;
  for (size_t i = 0; i < width; ++i) value = value << 8 | little_at(bytes, at + i, 1);
  return value;
}

bool digest_follows(Bytes pdu, size_t from, size_t to) {
  return to + 4 <= pdu.size() && crc32c(pdu.subspan(from, to - from)) == little_at(pdu, to, 4);
}

HostLine::HostLine(io::Host& host, const io::Address& address, io::Duration timeout, Events events)
    : events_(std::move(events)) {
  attempt_ = host.net.connect(address, timeout, [this](Result<std::unique_ptr<io::Socket>> made) {
    if (!made.ok()) return end();
    socket_ = std::move(made).value();
    memory_->in.resize(line_receive_bytes);
    receive();
    flush();
  });
}

void HostLine::receive() {
  socket_->receive(memory_->in, [this, memory = memory_](Result<size_t> size) {
    if (!size.ok() || *size == 0) return end();
    received_.insert(received_.end(), memory->in.data(), memory->in.data() + *size);
    size_t taken = 0;
    while (socket_ != nullptr) {
      const size_t more = events_.received(Bytes(received_).subspan(taken));
      if (more == 0) break;
      taken += more;
    }
    received_.erase(received_.begin(), received_.begin() + static_cast<std::ptrdiff_t>(taken));
    if (socket_ != nullptr) receive();
  });
}

void HostLine::send(const Octets& pdu) {
  queued_.insert(queued_.end(), pdu.bytes.begin(), pdu.bytes.end());
  flush();
}

void HostLine::flush() {
  if (socket_ == nullptr || !memory_->out.empty() || queued_.empty()) return;
  std::swap(memory_->out, queued_);
  const Bytes all = memory_->out;
  socket_->send({&all, 1}, [this, memory = memory_](const Status& status) {
    if (!status.ok()) return end();
    memory->out.clear();
    flush();
  });
}

void HostLine::close() {
  attempt_.reset();
  socket_.reset();
}

void HostLine::end() {
  close();
  events_.ended();
}

WirePath::WirePath(io::Host& host, Options options, Callback<void()> changed)
    : host_(host),
      options_(std::move(options)),
      changed_(std::move(changed)),
      heard_(host.clock.now()),
      timer_(host.reactor) {
  timer_.arm(options_.silent_after / 4, [this] { tick(); });
}

void WirePath::tick() {
  timer_.arm(options_.silent_after / 4, [this] { tick(); });
  if (host_.clock.now() - heard_ >= options_.silent_after) return lose("the target is silent");
  keep_alive();
}

HostLine& WirePath::connect(const io::Address& address, Callback<size_t(Bytes)> received) {
  HostLine::Events events{std::move(received), [this] { lose("a connection has ended"); }};
  return *lines_.emplace_back(
      std::make_unique<HostLine>(host_, address, options_.silent_after, std::move(events)));
}

uint64_t WirePath::await(Done done) {
  open_[++tag_last_].done = std::move(done);
  if (state_ == State::lost) answer(tag_last_, {target::Verdict::away});
  return tag_last_;
}

uint64_t WirePath::submit(const Command& command, Done done) {
  SP_ASSERT(state_ == State::serving);
  const uint64_t tag = await(std::move(done));
  begin(tag, command);
  return tag;
}

void WirePath::answer(uint64_t tag, Answer answer) {
  const auto found = open_.find(tag);
  if (found == open_.end() || std::exchange(found->second.answered, true)) return;
  found->second.answer = std::move(answer);
  host_.reactor.post([this, alive = std::weak_ptr(alive_), tag] {
    if (alive.expired()) return;
    if (auto open = open_.extract(tag)) open.mapped().done(std::move(open.mapped().answer));
  });
}

void WirePath::set_state(State state) {
  if (state_ == State::lost || std::exchange(state_, state) == state) return;
  host_.reactor.post([this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) changed_();
  });
}

void WirePath::lose(const std::string& why) {
  if (state_ == State::lost) return;
  host_.log.info("path lost", {{"address", options_.address.text()}, {"why", why}});
  timer_.cancel();
  for (const auto& line : lines_) line->close();
  for (const auto& [tag, open] : open_) answer(tag, {target::Verdict::away});
  set_state(State::lost);
}

size_t WirePath::fail(const std::string& why) {
  if (state_ != State::lost) failure_ = options_.address.text() + ": " + why;
  lose(why);
  return 0;
}

}  // namespace sp::sim
