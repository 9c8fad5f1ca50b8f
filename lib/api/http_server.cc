#include "api/http_server.h"

// As Debian's library was built: its classes have other sizes without these.
#define CPPHTTPLIB_OPENSSL_SUPPORT
#define CPPHTTPLIB_ZLIB_SUPPORT
#define CPPHTTPLIB_BROTLI_SUPPORT
#include <fcntl.h>
#include <fmt/format.h>
#include <httplib.h>
#include <netdb.h>
#include <poll.h>
#include <strings.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <cstring>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "api/errors.h"
#include "api/http_lobby.h"
#include "api/http_relay.h"
#include "api/token.h"
#include "base/limits.h"

namespace sp::api {

namespace {

using namespace std::chrono_literals;

constexpr int connections_in_backlog = 1024;
constexpr std::chrono::milliseconds read_silence_max = 10s, write_silence_max = 30s;
constexpr auto body_max = 120s;  // for all of it
constexpr size_t receive_bytes = 16u << 10;
// Longer than any request takes by itself: a wait, and the confirmation in front of it.
constexpr auto answer_timeout = limits::api_wait_max + 2 * limits::api_confirm_timeout;

// What the library reads of a connection: first what the lobby has received, then the socket.
class VisitorStream : public httplib::Stream {
 public:
  explicit VisitorStream(HttpVisitor& visitor) : visitor_(visitor) {}
  ~VisitorStream() override { visitor_.received.erase(0, offset_); }

  bool is_readable() const override { return offset_ < visitor_.received.size() || can(POLLIN); }
  bool is_writable() const override { return can(POLLOUT); }
  ssize_t read(char* to, size_t size) override {
    std::string& received = visitor_.received;
    if (offset_ == received.size()) {
      offset_ = 0;
      received.clear();
      if (!can(POLLIN) || std::chrono::steady_clock::now() > body_until_) return -1;
      received.resize(receive_bytes);
      const ssize_t got = ::recv(visitor_.socket, received.data(), received.size(), 0);
      received.resize(static_cast<size_t>(std::max<ssize_t>(got, 0)));
      if (got <= 0) return got;
    }
    const size_t count = std::min(size, received.size() - offset_);
    std::memcpy(to, received.data() + offset_, count);
    offset_ += count;
    consumed_ += count;
    return static_cast<ssize_t>(count);
  }
  ssize_t write(const char* from, size_t size) override {
    while (can(POLLOUT)) {
      const ssize_t sent = ::send(visitor_.socket, from, size, MSG_NOSIGNAL);
      if (sent >= 0 || errno != EAGAIN) return sent;
    }
    return -1;
  }
  void get_remote_ip_and_port(std::string& ip, int& port) const override {
    sockaddr_storage peer{};
    socklen_t size = sizeof(peer);
    char host[NI_MAXHOST], service[NI_MAXSERV];
    auto* const address = reinterpret_cast<sockaddr*>(&peer);
    if (::getpeername(visitor_.socket, address, &size) != 0 ||
        ::getnameinfo(address, size, host, sizeof(host), service, sizeof(service),
                      NI_NUMERICHOST | NI_NUMERICSERV) != 0)
      return;
    ip = host;
    port = std::atoi(service);
  }
  void get_local_ip_and_port(std::string&, int&) const override {}
  socket_t socket() const override { return visitor_.socket; }

  uint64_t consumed() const { return consumed_; }

 private:
  bool can(short event) const {
    pollfd polled{visitor_.socket, event, 0};
    const auto patience = event == POLLIN ? read_silence_max : write_silence_max;
    return ::poll(&polled, 1, static_cast<int>(patience.count())) > 0;
  }
  HttpVisitor& visitor_;
  size_t offset_ = 0;      // in what was received
  uint64_t consumed_ = 0;  // by the library
  const std::chrono::steady_clock::time_point body_until_ =
      std::chrono::steady_clock::now() + body_max;
};

// One request, between a thread of HTTP and the reactor.
struct Exchange {
  std::mutex mutex;
  std::condition_variable answered;
  std::optional<Response> response;
};

// "Storpool v1:TOKEN"; empty when it is something else.
std::string token_of(const std::string& header) {
  constexpr std::string_view scheme = "storpool v1:";
  if (header.size() < scheme.size()) return "";
  for (size_t i = 0; i < scheme.size(); ++i) {
    if (std::tolower(static_cast<unsigned char>(header[i])) != scheme[i]) return "";
  }
  return header.substr(scheme.size());
}

// The commands of the first release do not have the header.
bool is_careful(const httplib::Request& request) {
  if (request.has_header(rules_header))
    return request.get_header_value(rules_header) != driver_rules;
  return request.get_header_value("User-Agent").starts_with("cpp-httplib/");
}

Response refusal(std::string_view name, const std::string& description) {
  const ErrorKind& kind = *error_kind(name);
  return {kind.http_status, error_body(kind, description)};
}

// Of the library's server the listening socket and the understanding of requests are used. Its loop
// is not: it ends for good with the first error of accept(2) that it does not know, and a
// connection holds a thread from the moment it is accepted.
class RequestServer : public httplib::Server {
 public:
  // It listens with room for 5 connections that wait to be accepted: clients beyond that lose
  // seconds to TCP's repetitions. Calling listen(2) again only changes the room.
  int take_listener() {
    const int listener = svr_sock_.exchange(INVALID_SOCKET);
    ::listen(listener, connections_in_backlog);
    ::fcntl(listener, F_SETFL, ::fcntl(listener, F_GETFL) | O_NONBLOCK);
    return listener;
  }

  // Answers one request. False: the connection cannot be used for another one.
  bool answer(HttpVisitor& visitor) {
    VisitorStream stream(visitor);
    uint64_t head = 0, body = 0;
    bool understood = false, closes = false;
    const bool answered = process_request(stream, false, closes, [&](httplib::Request& request) {
      head = stream.consumed();
      understood = prepare(request);
      body = request.get_header_value<uint64_t>("Content-Length");
    });
    return answered && understood && !closes && stream.consumed() == head + body;
  }

 private:
  // False: the connection is closed after the answer, as where the request ends will not be known.
  static bool prepare(httplib::Request& request) {
    request.ranges.clear();  // the library would make a copy for each, also without a token
    // Brotli at the library's quality takes a hundred times as long as no compression.
    const bool gzip = request.get_header_value("Accept-Encoding").find("gzip") != std::string::npos;
    request.headers.erase("Accept-Encoding");
    if (gzip) request.set_header("Accept-Encoding", "gzip");
    // RFC 9112, 6.3: then there is no body. The library would read until the connection ends.
    const bool chunked = request.has_header("Transfer-Encoding");
    if (!chunked && !request.has_header("Content-Length"))
      request.set_header("Content-Length", "0");
    // Nor does the library read the body of a GET.
    const bool unread =
        request.method == "GET" && request.get_header_value<uint64_t>("Content-Length") > 0;
    if (!chunked && !unread) return true;
    request.headers.erase("Connection");
    request.set_header("Connection", "close");
    return false;
  }
};

class LibraryServer : public HttpServer {
 public:
  LibraryServer(Post post, Handle handle, HttpOptions options)
      : post_(std::move(post)),
        handle_(std::make_shared<Handle>(std::move(handle))),
        options_(std::move(options)) {}
  ~LibraryServer() override {
    stopping_ = true;
    handle_.reset();
    if (lobby_) lobby_->close();
    for (auto& thread : threads_) thread.join();
  }

  Status listen(const io::Address& address) {
    server_.set_payload_max_length(limits::api_json_bytes_max);
    server_.set_keep_alive_timeout(1);
    server_.set_tcp_nodelay(true);  // connections take it from the listening socket
    // Without the library's SO_REUSEPORT, by which two services could share a port unknowingly.
    server_.set_socket_options([floating = options_.floating](int socket) {
      const int yes = 1;
      setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
      if (floating) setsockopt(socket, IPPROTO_IP, IP_FREEBIND, &yes, sizeof yes);
    });
    server_.set_pre_routing_handler(
        [this](const httplib::Request& request, httplib::Response& response) {
          if (serve_page(request, response)) return Handled::Handled;
          return refuse_unread(request, response);
        });
    server_.Get(".*", [this](const httplib::Request& request, httplib::Response& response) {
      serve(request, request.get_param_value("json"), response);
    });
    server_.Post(".*", [this](const httplib::Request& request, httplib::Response& response,
                              const httplib::ContentReader& read) {
      std::string body;
      bool fits = true;
      const bool complete = read([&](const char* data, size_t size) {
        fits = fits && body.size() + size <= limits::api_json_bytes_max;
        if (fits) body.append(data, size);
        return fits;
      });
      if (!fits || response.status == 413) return put(too_large(), response);
      if (!complete)
        return put(refusal(names::invalid_param, "the body could not be read"), response);
      serve(request, std::move(body), response);
    });
    server_.set_error_handler([](const httplib::Request&, httplib::Response& response) {
      if (!response.body.empty()) return;
      const bool large = response.status == 413 || response.status == 414;
      const int status = response.status;
      put(refusal(large           ? names::too_large
                  : status == 404 ? names::no_such_call
                                  : names::invalid_param,
                  fmt::format("HTTP status {}", status)),
          response);
      response.status = status;
    });
    if (address.port == 0) {
      const int port = server_.bind_to_any_port(address.host);
      if (port < 0) return Error(Code::exists, fmt::format("cannot listen on {}", address.text()));
      address_ = {address.host, static_cast<uint16_t>(port)};
    } else {
      if (!server_.bind_to_port(address.host, address.port))
        return Error(Code::exists, fmt::format("cannot listen on {}: is it in use, or not an "
                                               "address of this host? Ports below 1024 need root",
                                               address.text()));
      address_ = address;
    }
    lobby_ = std::make_unique<HttpLobby>(
        server_.take_listener(), options_.accept_patience, [this](Error error) {
          if (options_.ended)
            post_([ended = options_.ended, error = std::move(error)] { ended(error); });
        });
    for (uint32_t i = 0; i < limits::api_http_threads; ++i)
      threads_.emplace_back([this] {
        while (auto visitor = lobby_->next()) {
          const bool stays = server_.answer(*visitor);
          lobby_->back(std::move(visitor), stays);
        }
      });
    return {};
  }
  io::Address address() const override { return address_; }

 private:
  using Handled = httplib::Server::HandlerResponse;

  bool serve_page(const httplib::Request& request, httplib::Response& response) const {
    if (!options_.page || (request.method != "GET" && request.method != "HEAD")) return false;
    std::optional<PageFile> file = page_file(*options_.page, request.path);
    if (!file) return false;
    response.status = file->status;
    response.set_header("Content-Type", file->type);
    for (const auto& [name, value] : page_headers) response.set_header(name, value);
    response.body = std::move(file->body);
    return true;
  }

  // What is refused before the body is read: the library would read all of it first.
  Handled refuse_unread(const httplib::Request& request, httplib::Response& response) {
    const std::string coding = request.get_header_value("Transfer-Encoding");
    if (!options_.token.empty() &&
        !same_secret(token_of(request.get_header_value("Authorization")), options_.token))
      put(refusal(names::not_authorised, std::string(no_valid_token)), response);
    else if (request.get_header_value<uint64_t>("Content-Length") > limits::api_json_bytes_max)
      put(too_large(), response);
    else if (!coding.empty() && strcasecmp(coding.c_str(), "chunked") != 0)
      put(refusal(names::not_supported, "of transfer codings only 'chunked' is understood"),
          response);
    else
      return Handled::Unhandled;
    response.set_header("Connection", "close");
    return Handled::Handled;
  }

  static Response too_large() {
    return refusal(names::too_large,
                   fmt::format("a body has at most {} bytes", limits::api_json_bytes_max));
  }

  static void put(Response answer, httplib::Response& response) {
    response.status = answer.status;
    response.set_header("Content-Type", "application/json");
    response.body = std::move(answer.body);
  }

  // Careful clients know all addresses, and find the active service themselves.
  void serve(const httplib::Request& request, std::string json, httplib::Response& response) {
    Request asked{request.method,      request.path,
                  std::move(json),     token_of(request.get_header_value("Authorization")),
                  request.remote_addr, is_careful(request)};
    const bool passed_on = request.has_header(passed_on_header);
    if (passed_on)
      asked.from = fmt::format(
          "{} by way of {}", request.get_header_value(passed_on_header).substr(0, 64), asked.from);
    Response answer = ask_here(asked);
    if (!answer.active.empty() && !asked.careful && !passed_on)
      answer =
          relay_.pass_on(asked, request.target, std::move(answer), [&] { return ask_here(asked); });
    put(std::move(answer), response);
  }

  Response ask_here(const Request& request) {
    struct Posted {
      std::weak_ptr<Handle> handle;
      Request request;
      std::shared_ptr<Exchange> exchange;
    };
    const auto exchange = std::make_shared<Exchange>();
    auto posted = std::make_unique<Posted>();
    posted->handle = weak_handle_;
    posted->request = request;
    posted->exchange = exchange;
    if (!stopping_) {
      post_([posted = std::move(posted)] {
        const auto handle = posted->handle.lock();
        if (handle == nullptr) return;
        (*handle)(std::move(posted->request), [exchange = posted->exchange](Response answer) {
          const std::lock_guard lock(exchange->mutex);
          exchange->response = std::move(answer);
          exchange->answered.notify_one();
        });
      });
    }
    const auto deadline = std::chrono::steady_clock::now() + answer_timeout;
    std::unique_lock lock(exchange->mutex);
    while (!exchange->response && !stopping_ && std::chrono::steady_clock::now() < deadline)
      exchange->answered.wait_for(lock, 100ms);
    if (exchange->response) return std::move(*exchange->response);
    if (request.method != "POST")
      return refusal(names::try_again, "this management service is stopping");
    return refusal(
        names::timeout,
        "this management service is stopping: the change may have been made; look before "
        "you repeat it");
  }

  Post post_;
  std::shared_ptr<Handle> handle_;
  std::weak_ptr<Handle> weak_handle_ =
      handle_;  // for other threads: handle_ itself belongs to the reactor's
  std::atomic<bool> stopping_ = false;
  Relay relay_{stopping_};
  const HttpOptions options_;
  RequestServer server_;
  std::unique_ptr<HttpLobby> lobby_;
  std::vector<std::thread> threads_;
  io::Address address_;
};

}  // namespace

Result<std::unique_ptr<HttpServer>> HttpServer::start(const io::Address& address, Post post,
                                                      Handle handle, HttpOptions options) {
  auto server =
      std::make_unique<LibraryServer>(std::move(post), std::move(handle), std::move(options));
  SP_CHECK(server->listen(address));
  return std::unique_ptr<HttpServer>(std::move(server));
}

}  // namespace sp::api
