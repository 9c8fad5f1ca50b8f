#include "api/http_front.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <httplib.h>
#include <netdb.h>
#include <poll.h>
#include <strings.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>

#include "api/http_socket.h"

namespace sp::api {

namespace {

using namespace std::chrono_literals;

constexpr int connections_in_backlog = 1024;
constexpr std::chrono::milliseconds read_silence_max = 10s, write_silence_max = 30s;
constexpr auto body_max = 120s;  // for all of it
constexpr auto stall_max = 2s;   // of one answer, while others wait

// The library has no place in a request for what its caller knows about the connection.
thread_local const HttpVisitor* served_visitor = nullptr;

// What the library reads of a connection: first what the lobby has received, then the socket.
class VisitorStream : public httplib::Stream {
 public:
  VisitorStream(HttpVisitor& visitor, HttpLobby& lobby) : visitor_(visitor), lobby_(lobby) {}
  ~VisitorStream() override { visitor_.received.erase(0, offset_); }

  bool is_readable() const override {
    return offset_ < visitor_.received.size() || can(POLLIN, read_silence_max);
  }
  bool is_writable() const override { return wait_for_room(); }
  ssize_t read(char* to, size_t size) override {
    if (consumed_ >= consumed_max_) return -1;
    std::string& received = visitor_.received;
    while (offset_ == received.size()) {
      offset_ = 0;
      received.clear();
      if (!can(visitor_.channel.awaited(), read_silence_max) ||
          std::chrono::steady_clock::now() > body_until_)
        return -1;
      const ssize_t got = visitor_.channel.receive(received);
      if (got == 0 || (got < 0 && errno != EAGAIN)) return got;
    }
    const size_t count = std::min(size, received.size() - offset_);
    std::memcpy(to, received.data() + offset_, count);
    offset_ += count;
    consumed_ += count;
    return static_cast<ssize_t>(count);
  }
  ssize_t write(const char* from, size_t size) override {
    while (wait_for_room()) {
      const ssize_t sent = visitor_.channel.send(from, size);
      if (sent >= 0 || errno != EAGAIN) return sent;
    }
    return -1;
  }
  void get_remote_ip_and_port(std::string& ip, int& port) const override {
    if (visitor_.peer.ss_family == AF_UNIX) return;
    char host[NI_MAXHOST], service[NI_MAXSERV];
    const auto* const address = reinterpret_cast<const sockaddr*>(&visitor_.peer);
    if (::getnameinfo(address, visitor_.peer_size, host, sizeof(host), service, sizeof(service),
                      NI_NUMERICHOST | NI_NUMERICSERV) != 0)
      return;
    ip = host;
    port = std::atoi(service);
  }
  void get_local_ip_and_port(std::string&, int&) const override {}
  socket_t socket() const override { return visitor_.socket; }

  uint64_t consumed() const { return consumed_; }
  void allow_only(uint64_t more_bytes) { consumed_max_ = consumed_ + more_bytes; }

 private:
  bool can(short event, std::chrono::milliseconds patience) const {
    pollfd polled{visitor_.socket, event, 0};
    return ::poll(&polled, 1, static_cast<int>(patience.count())) > 0;
  }
  // A client that reads slowly gives up its thread when other requests wait for one.
  bool wait_for_room() const {
    using Clock = std::chrono::steady_clock;
    for (const auto end = Clock::now() + write_silence_max; Clock::now() < end;) {
      if (stalled_ > stall_max && lobby_.needs_threads()) return false;
      const auto before = Clock::now();
      const bool has_room = can(POLLOUT, 200ms);
      stalled_ += Clock::now() - before;
      if (has_room) return true;
    }
    return false;
  }

  HttpVisitor& visitor_;
  HttpLobby& lobby_;
  mutable std::chrono::steady_clock::duration stalled_{};  // waiting for the client to read
  uint64_t consumed_max_ = UINT64_MAX;
  size_t offset_ = 0;      // in what was received
  uint64_t consumed_ = 0;  // by the library
  const std::chrono::steady_clock::time_point body_until_ =
      std::chrono::steady_clock::now() + body_max;
};

// The value of the header `name`, if `line` is that header. `line` includes its end.
std::optional<std::string_view> header_value(std::string_view line, std::string_view name) {
  if (line.find(':') != name.size() || ::strncasecmp(line.data(), name.data(), name.size()) != 0 ||
      !line.ends_with("\r\n"))
    return std::nullopt;
  line.remove_prefix(name.size() + 1);
  line.remove_suffix(2);
  line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
  return line.substr(0, line.find_last_not_of(" \t") + 1);
}

// Removes two headers from the head at the start of `received`, before the library parses them:
// - Range. The library copies the answer for each range, also without a token. If the header is
//   invalid, it does so before it calls prepare_request().
// - Authorization. The library would decode each %XX in a token. Returns the first value as sent.
std::optional<std::string> withhold_headers(std::string& received) {
  std::optional<std::string> authorization;
  size_t at = received.find('\n') + 1;
  std::string kept = received.substr(0, at);
  while (true) {
    const size_t end = received.find('\n', at);
    SP_ASSERT(end != std::string::npos);  // the lobby has seen the empty line
    const std::string_view line = std::string_view(received).substr(at, end + 1 - at);
    if (line == "\r\n") break;
    at = end + 1;
    const auto value = header_value(line, "Authorization");
    if (value && !authorization) authorization = *value;
    if (!value && !header_value(line, "Range")) kept += line;
  }
  received.replace(0, at, kept);
  return authorization;
}

// False: the connection is closed after the answer, as where the request ends will not be known.
bool prepare_request(httplib::Request& request) {
  // Brotli at the library's quality takes a hundred times as long as no compression.
  const bool gzip = request.get_header_value("Accept-Encoding").find("gzip") != std::string::npos;
  request.headers.erase("Accept-Encoding");
  if (gzip) request.set_header("Accept-Encoding", "gzip");
  // RFC 9112, 6.3: then there is no body. The library would read until the connection ends.
  const bool chunked = request.has_header("Transfer-Encoding");
  if (!chunked && !request.has_header("Content-Length")) request.set_header("Content-Length", "0");
  // No other body is read.
  const bool unread = request.method != "POST" && content_length(request) > 0;
  if (!chunked && !unread) return true;
  request.headers.erase("Connection");
  request.set_header("Connection", "close");
  return false;
}

}  // namespace

uint64_t content_length(const httplib::Request& request) {
  return std::strtoull(request.get_header_value("Content-Length").c_str(), nullptr, 10);
}

std::string token_of(const httplib::Request& request, std::string_view scheme) {
  const std::string header = request.get_header_value("Authorization");
  if (::strncasecmp(header.c_str(), scheme.data(), scheme.size()) != 0) return "";
  return header.substr(scheme.size());
}

const HttpVisitor& HttpFront::visitor() { return *served_visitor; }

Result<io::Address> HttpFront::bind(const io::Address& address, bool floating) {
  if (address.host.starts_with('/')) {
    SP_TRY(const os::Fd socket, listen_locally(address.host));
    svr_sock_ = ::fcntl(socket.number(), F_DUPFD_CLOEXEC, 0);
    if (svr_sock_ < 0) return os::system_error(address.host, errno);
    return address;
  }
  set_tcp_nodelay(true);  // connections take it from the listening socket
  // Without the library's SO_REUSEPORT, by which two services could share a port unknowingly.
  set_socket_options([floating](int socket) {
    const int yes = 1;
    setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (floating) setsockopt(socket, IPPROTO_IP, IP_FREEBIND, &yes, sizeof yes);
  });
  int port = address.port;
  if (port == 0)
    port = bind_to_any_port(address.host);
  else if (!bind_to_port(address.host, port))
    port = -1;
  if (const int number = errno; port < 0)
    return Error(number == EADDRINUSE ? Code::exists : Code::invalid,
                 fmt::format("cannot listen on {}: {}", address.text(), std::strerror(number)));
  return io::Address{address.host, static_cast<uint16_t>(port)};
}

Result<io::Address> HttpFront::open(const io::Address& address, const Options& options) {
  set_keep_alive_timeout(1);
  SP_TRY(io::Address bound, bind(address, options.floating));
  // It listens with room for 5 connections that wait to be accepted: clients beyond that lose
  // seconds to TCP's repetitions. Calling listen(2) again only changes the room.
  const int listener = svr_sock_;  // it stays there: without one, no content provider is run
  ::listen(listener, connections_in_backlog);
  ::fcntl(listener, F_SETFL, ::fcntl(listener, F_GETFL) | O_NONBLOCK);
  lobby_ = std::make_unique<HttpLobby>(listener, options.accept_patience, options.ended,
                                       read_silence_max, options.tls);
  for (uint32_t i = 0; i < options.threads; ++i)
    threads_.emplace_back([this, options] {
      while (auto visitor = lobby_->next()) {
        const bool stays = answer(*visitor, options);
        lobby_->back(std::move(visitor), stays);
      }
    });
  return bound;
}

void HttpFront::close() {
  if (lobby_) lobby_->close();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

template <class Self>
bool HttpFront::process(Self& self, httplib::Stream& stream, bool is_last, bool& closes,
                        const std::function<void(httplib::Request&)>& prepare) {
  if constexpr (requires { self.process_request(stream, is_last, closes, prepare); }) {
    return self.process_request(stream, is_last, closes, prepare);
  } else {
    // Version 0.18 does not ask the stream for the addresses. No handler reads the local one.
    std::string peer;
    int peer_port = -1;
    stream.get_remote_ip_and_port(peer, peer_port);
    return self.process_request(stream, peer, peer_port, "", -1, is_last, closes, prepare);
  }
}

bool HttpFront::answer(HttpVisitor& visitor, const Options& options) {
  const std::optional<std::string> authorization = withhold_headers(visitor.received);
  served_visitor = &visitor;
  VisitorStream stream(visitor, *lobby_);
  uint64_t head = 0, body = 0;
  bool understood = false, closes = false;
  const bool is_last = !options.keeps_alive;
  const bool answered = process(*this, stream, is_last, closes, [&](httplib::Request& request) {
    head = stream.consumed();
    stream.allow_only(options.body_bytes_max);
    if (authorization) request.headers.emplace("Authorization", *authorization);
    understood = prepare_request(request);
    body = content_length(request);
  });
  return answered && understood && !closes && !is_last && stream.consumed() == head + body;
}

}  // namespace sp::api
