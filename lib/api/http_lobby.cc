#include "api/http_lobby.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "api/errors.h"

namespace sp::api {

using namespace std::chrono_literals;

namespace {

// Between requests. A client with a certificate may be another member. Its news comes at least
// every 10 seconds.
constexpr auto idle_max = 1000ms, idle_with_certificate_max = 15'000ms;
constexpr auto head_max = 10'000ms;  // from a connection, or the first byte of a head, to its end
constexpr auto pause_after_error = 50ms;

// What the head of a request looks like so far.
enum class Head { incomplete, complete, long_line, long_header, long_head };

bool has_long_header(std::string_view head) {
  while (!head.empty()) {
    const size_t end = std::min(head.find('\n'), head.size() - 1) + 1;
    if (end > http_line_bytes_max) return true;
    head.remove_prefix(end);
  }
  return false;
}

// A head ends with the first line after the request line that is empty.
Head examine(std::string_view received, size_t& searched) {
  constexpr std::string_view end_of_head = "\n\r\n";
  const size_t line = std::min(received.find('\n'), received.size());
  if (line >= http_line_bytes_max) return Head::long_line;
  const size_t end = received.find(end_of_head, searched);
  searched = received.size() - std::min(received.size(), end_of_head.size() - 1);
  if (std::min(end, received.size()) > http_head_bytes_max) return Head::long_head;
  if (end == std::string_view::npos) return Head::incomplete;
  return has_long_header(received.substr(0, end)) ? Head::long_header : Head::complete;
}

// Of an accept(2) that cannot succeed later either: the socket is none, or does not listen.
bool is_final(int error) {
  return error == EBADF || error == ENOTSOCK || error == EINVAL || error == EOPNOTSUPP ||
         error == EFAULT;
}

}  // namespace

HttpVisitor::~HttpVisitor() {
  if (channel.is_encrypted()) channel.end_sending();
  ::close(socket);
}

HttpLobby::HttpLobby(int listener, std::chrono::milliseconds patience, Ended ended,
                     std::chrono::milliseconds leaving_max, HttpTls tls)
    : listener_(listener),
      patience_(patience),
      leaving_max_(leaving_max),
      ended_(std::move(ended)),
      tls_(std::move(tls)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  SP_ASSERT(wake_ >= 0);
  thread_ = std::thread([this] { run(); });
}

HttpLobby::~HttpLobby() {
  close();
  ::close(wake_);
}

void HttpLobby::close() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
    for (const int socket : served_) ::shutdown(socket, SHUT_RD);
  }
  some_ready_.notify_all();
  wake();
  if (thread_.joinable()) thread_.join();
}

bool HttpLobby::needs_threads() {
  const std::lock_guard lock(mutex_);
  return closing_ || !ready_.empty();
}

void HttpLobby::wake() const {
  const uint64_t one = 1;
  (void)!::write(wake_, &one, sizeof one);  // full: it is awake
}

std::unique_ptr<HttpVisitor> HttpLobby::next() {
  std::unique_lock lock(mutex_);
  some_ready_.wait(lock, [&] { return closing_ || !ready_.empty(); });
  if (ready_.empty()) return nullptr;
  auto visitor = std::move(ready_.front());
  ready_.pop_front();
  served_.insert(visitor->socket);
  if (closing_) ::shutdown(visitor->socket, SHUT_RD);
  return visitor;
}

void HttpLobby::back(std::unique_ptr<HttpVisitor> visitor, bool stays) {
  if (!stays) leave(*visitor);
  {
    const std::lock_guard lock(mutex_);
    served_.erase(visitor->socket);
    returned_.push_back(std::move(visitor));
  }
  wake();
}

// The client is to read the answer before the connection is gone: closing it while something it
// sent is unread would take the answer away from it.
void HttpLobby::leave(HttpVisitor& visitor) {
  visitor.channel.end_sending();
  visitor.state = HttpVisitor::State::leaving;
  visitor.received = {};
}

void HttpLobby::run() {
  std::vector<pollfd> polled;
  std::vector<short> events;
  while (true) {
    take_back();
    bool full = false;
    {
      const std::lock_guard lock(mutex_);
      if (closing_) break;
      full = waiting_.empty() && ready_.size() + served_.size() >= http_connections_max;
    }
    const bool accepts = !full && Clock::now() >= accept_after_;
    polled.clear();
    polled.push_back({wake_, POLLIN, 0});
    polled.push_back({accepts ? listener_ : -1, POLLIN, 0});
    for (const auto& visitor : waiting_)
      polled.push_back({visitor->socket, visitor->channel.awaited(), 0});
    ::poll(polled.data(), polled.size(), wait_ms());
    uint64_t count = 0;
    if (polled[0].revents != 0) (void)!::read(wake_, &count, sizeof count);
    events.clear();
    for (size_t i = 2; i < polled.size(); ++i) events.push_back(polled[i].revents);
    look_at_waiting(events);
    if (polled[1].revents != 0) accept_all();
  }
  waiting_.clear();
  if (listener_ >= 0) ::close(listener_);
}

int HttpLobby::wait_ms() const {
  auto until = Clock::now() + head_max;
  for (const auto& visitor : waiting_) until = std::min(until, visitor->deadline);
  if (accept_after_ > Clock::now()) until = std::min(until, accept_after_);
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now());
  return static_cast<int>(std::max(left, 0ms).count());
}

void HttpLobby::take_back() {
  std::deque<std::unique_ptr<HttpVisitor>> returned;
  {
    const std::lock_guard lock(mutex_);
    returned.swap(returned_);
  }
  for (auto& visitor : returned) {
    const bool leaving = visitor->state == HttpVisitor::State::leaving;
    visitor->since = Clock::now();
    const auto idle = visitor->channel.peer_certificate() ? idle_with_certificate_max : idle_max;
    visitor->deadline = visitor->since + (leaving ? leaving_max_ : idle);
    visitor->searched = 0;
    if (!leaving) visitor->state = HttpVisitor::State::idle;
    waiting_.push_back(std::move(visitor));
  }
  // What has come already may be the next request.
  if (!returned.empty()) look_at_waiting(std::vector<short>(waiting_.size(), 0));
}

// False: all connections that there may be are being served.
bool HttpLobby::make_room() {
  size_t others = 0;
  {
    const std::lock_guard lock(mutex_);
    others = ready_.size() + served_.size() + returned_.size();
  }
  if (waiting_.size() + others < http_connections_max) return true;
  if (waiting_.empty()) return false;
  waiting_.erase(
      std::min_element(waiting_.begin(), waiting_.end(),
                       [](const auto& a, const auto& b) { return a->since < b->since; }));
  return true;
}

void HttpLobby::accept_all() {
  while (make_room()) {
    sockaddr_storage peer{};
    socklen_t peer_size = sizeof(peer);
    const int socket = ::accept4(listener_, reinterpret_cast<sockaddr*>(&peer), &peer_size,
                                 SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (socket < 0) return cannot_accept(errno);
    failing_since_.reset();
    auto visitor = std::make_unique<HttpVisitor>(socket);
    visitor->peer = peer;
    visitor->peer_size = peer_size;
    visitor->since = Clock::now();
    visitor->deadline = visitor->since + head_max;
    waiting_.push_back(std::move(visitor));
  }
}

void HttpLobby::cannot_accept(int error) {
  if (error == EAGAIN || error == EWOULDBLOCK) return failing_since_.reset();
  const auto now = Clock::now();
  if (!failing_since_) failing_since_ = now;
  if (!is_final(error) && now - *failing_since_ < patience_) {
    // A client that was gone by then, or the network: the next one may be well. Where descriptors
    // or memory are short, who waits longest gives back its own.
    accept_after_ = now + (error == EINTR || error == ECONNABORTED ? 0ms : pause_after_error);
    const bool short_of_it =
        error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
    if (short_of_it && !waiting_.empty()) waiting_.erase(waiting_.begin());
    return;
  }
  ::close(listener_);
  listener_ = -1;
  ended_(Error(Code::io, fmt::format("connections cannot be accepted any more: {}",
                                     std::strerror(error))));  // NOLINT(concurrency-mt-unsafe)
}

void HttpLobby::look_at_waiting(const std::vector<short>& events) {
  std::vector<std::unique_ptr<HttpVisitor>> waiting;
  std::deque<std::unique_ptr<HttpVisitor>> ready;
  for (size_t i = 0; i < waiting_.size(); ++i) {
    const Fate fate = advance(*waiting_[i], events[i] != 0);
    if (fate == Fate::waits) waiting.push_back(std::move(waiting_[i]));
    if (fate == Fate::ready) ready.push_back(std::move(waiting_[i]));
  }
  waiting_ = std::move(waiting);
  if (ready.empty()) return;
  const std::lock_guard lock(mutex_);
  for (auto& visitor : ready) {
    ready_.push_back(std::move(visitor));
    some_ready_.notify_one();
  }
}

HttpLobby::Fate HttpLobby::advance(HttpVisitor& visitor, bool readable) {
  using State = HttpVisitor::State;
  if (readable) {
    const Fate fate = receive(visitor);
    if (fate != Fate::waits) return fate;
  }
  const bool late = Clock::now() >= visitor.deadline;
  if (visitor.state == State::leaving || visitor.received.empty())
    return late ? Fate::gone : Fate::waits;
  if (visitor.state == State::idle) {
    visitor.state = State::sending_head;
    visitor.deadline = Clock::now() + head_max;
  }
  switch (examine(visitor.received, visitor.searched)) {
    case Head::complete: return Fate::ready;
    case Head::long_line:
      return refuse(visitor, 414, "URI Too Long",
                    fmt::format("the line of a request has at most {} bytes: send arguments in the "
                                "body of a POST",
                                http_line_bytes_max));
    case Head::long_header:
      return refuse(visitor, 431, "Request Header Fields Too Large",
                    fmt::format("a header has at most {} bytes", http_line_bytes_max));
    case Head::long_head:
      return refuse(
          visitor, 431, "Request Header Fields Too Large",
          fmt::format("the headers of a request have at most {} bytes", http_head_bytes_max));
    case Head::incomplete: break;
  }
  if (!late) return Fate::waits;
  return refuse(visitor, 408, "Request Timeout", "the request did not come in time");
}

HttpLobby::Fate HttpLobby::receive(HttpVisitor& visitor) {
  if (tls_.keyring && !visitor.has_spoken) {
    char first = 0;
    const ssize_t seen = ::recv(visitor.socket, &first, 1, MSG_PEEK);
    if (seen <= 0) return seen < 0 && errno == EAGAIN ? Fate::waits : Fate::gone;
    visitor.has_spoken = true;
    if (first == tls_first_byte)
      visitor.channel.accept_tls(*tls_.keyring);
    else if (tls_.refuses_clear)
      return refuse(visitor, 400, "Bad Request", "this port accepts only TLS: use https://");
  }
  std::string chunk;
  const ssize_t got = visitor.channel.receive(chunk);
  if (got < 0) return errno == EAGAIN || errno == EINTR ? Fate::waits : Fate::gone;
  if (visitor.state == HttpVisitor::State::leaving) return got == 0 ? Fate::gone : Fate::waits;
  if (got == 0 && visitor.received.empty()) return Fate::gone;
  if (got == 0) return refuse(visitor, 400, "Bad Request", "the request ends within its headers");
  visitor.received += chunk;
  return Fate::waits;
}

HttpLobby::Fate HttpLobby::refuse(HttpVisitor& visitor, int status, std::string_view reason,
                                  std::string_view description) {
  const std::string body = error_body(
      *error_kind(status == 414 || status == 431 ? names::too_large : names::invalid_param),
      description);
  const std::string answer = fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\nConnection: "
      "close\r\n\r\n{}",
      status, reason, body.size(), body);
  // Nothing else is on its way to the client, so there is room for these few bytes.
  visitor.channel.send(answer.data(), answer.size());
  leave(visitor);
  visitor.deadline = Clock::now() + leaving_max_;
  return Fate::waits;
}

}  // namespace sp::api
