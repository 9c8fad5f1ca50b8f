#include "api/client_connection.h"

#include <httplib.h>
#include <netinet/tcp.h>

#include <climits>
#include "api/errors.h"

namespace sp::api {

namespace {

using namespace std::chrono_literals;
using Outcome = HttpAnswer::Outcome;

// Counted from the start of a request. A server closes a connection that was idle for a second, or
// for 15 if the client has shown a certificate.
constexpr auto reusable_for = 250ms, reusable_periodically_for = 12'000ms;

bool await_event(int socket, short event, std::chrono::milliseconds patience) {
  pollfd polled{socket, event, 0};
  const auto timeout_ms = static_cast<int>(std::min<int64_t>(patience.count(), INT_MAX));
  while (true) {
    const int ready = ::poll(&polled, 1, timeout_ms);
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

class ChannelStream : public httplib::Stream {
 public:
  ChannelStream(int socket, Channel& channel, std::chrono::milliseconds patience)
      : socket_(socket), channel_(channel), patience_(patience) {}

  // read() and write() wait by themselves.
  bool is_readable() const override { return true; }
  bool is_writable() const override { return true; }

  ssize_t read(char* to, size_t size) override {
    while (offset_ == received_.size()) {
      offset_ = 0;
      received_.clear();
      const ssize_t got = channel_.receive(received_);
      if (got == 0 || (got < 0 && !may_repeat())) return got;
    }
    const size_t count = received_.copy(to, size, offset_);
    offset_ += count;
    return static_cast<ssize_t>(count);
  }

  ssize_t write(const char* from, size_t size) override {
    while (true) {
      const ssize_t sent = channel_.send(from, size);
      if (sent >= 0 || !may_repeat()) return sent;
    }
  }

  void get_remote_ip_and_port(std::string&, int&) const override {}
  void get_local_ip_and_port(std::string&, int&) const override {}
  socket_t socket() const override { return socket_; }

 private:
  bool may_repeat() const {
    return errno == EAGAIN && await_event(socket_, channel_.awaited(), patience_);
  }

  const int socket_;
  Channel& channel_;
  const std::chrono::milliseconds patience_;
  std::string received_;
  size_t offset_ = 0;
};

struct StreamClient : httplib::ClientImpl {
  using ClientImpl::ClientImpl;
  using ClientImpl::process_request;
};

}  // namespace

std::string basic_authorization(const std::string& user, const std::string& password) {
  return httplib::make_basic_authentication_header(user, password).second;
}

Outcome ClientConnection::await_connection(std::chrono::milliseconds patience) {
  if (!await_event(socket_.number(), POLLOUT, patience)) return Outcome::silent;
  int error = 0;
  socklen_t size = sizeof error;
  ::getsockopt(socket_.number(), SOL_SOCKET, SO_ERROR, &error, &size);
  return error == 0 ? Outcome::answered : Outcome::refused;
}

Outcome ClientConnection::shake_hands(const Identity* own, const HttpQuestion& question) {
  channel_.connect_tls(own, question.wants_authority);
  while (true) {
    const ssize_t result = channel_.shake_hands();
    if (result > 0) return Outcome::answered;
    if (result == 0 || errno != EAGAIN)
      return is_interrupted_ ? Outcome::silent : Outcome::untrusted;
    if (!await_event(socket_.number(), channel_.awaited(), question.silence_max))
      return Outcome::silent;
  }
}

HttpAnswer ClientConnection::ask(const io::Address& address, const HttpQuestion& question) {
  httplib::Request request;
  request.method = question.json ? "POST" : "GET";
  request.path = question.target;
  for (const auto& [name, value] : question.headers) request.set_header(name, value);
  if (!question.token.empty()) request.set_header("Authorization", "Storpool v1:" + question.token);
  // Newer versions of the library would ask for compression, which costs more than it saves here.
  request.set_header("Accept-Encoding", "identity");
  if (question.json) {
    request.set_header("Content-Type", "application/json");
    request.body = *question.json;
  }
  StreamClient client(address.host.starts_with('/') ? "localhost" : address.host, address.port);
  client.set_url_encode(false);
  ChannelStream stream(socket_.number(), channel_, question.silence_max);
  httplib::Response response;
  // Hosts that are no nodes answer these too, and must not fill the memory of a node.
  if (question.target.starts_with("/metrics") || question.target == tls_path) {
    request.content_receiver = [&response](const char* data, size_t size, uint64_t, uint64_t) {
      constexpr size_t body_bytes_max = 32u << 20;
      return response.body.append(data, size).size() <= body_bytes_max;
    };
  }
  httplib::Error error = httplib::Error::Success;
  const auto begun = std::chrono::steady_clock::now();
  asked_at_.reset();
  if (channel_.is_encrypted()) {
    // A network that has failed under an idle connection must cost no more time than a new one.
    const auto limit_ms =
        static_cast<unsigned>(question.is_periodic ? question.connect_within.count() : 0);
    ::setsockopt(socket_.number(), IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof limit_ms);
  }
  if (!client.process_request(stream, request, response, !channel_.is_encrypted(), error))
    return {Outcome::lost};
  if (response.get_header_value("Connection") != "close") asked_at_ = begun;
  return {.status = response.status,
          .body = std::move(response.body),
          .reason = reason_of_word(response.get_header_value(reason_header))};
}

void ClientConnection::interrupt() {
  is_interrupted_ = true;
  ::shutdown(socket_.number(), SHUT_RDWR);
}

bool ClientConnection::is_reusable(const HttpQuestion& question) const {
  const auto limit = question.is_periodic ? reusable_periodically_for : reusable_for;
  return asked_at_ && std::chrono::steady_clock::now() < *asked_at_ + limit &&
         !await_event(socket_.number(), POLLIN, 0ms);
}

}  // namespace sp::api
