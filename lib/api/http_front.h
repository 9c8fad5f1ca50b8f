// HttpFront: cpp-httplib's server, made safe to face strangers. Of the library the listening socket
// and the parsing of requests are used. Its loop is not: it ends permanently with the first error
// of accept(2) that it does not know, gives each connection a thread from the moment it is
// accepted, and reads lines of any length. Connections wait in an HttpLobby instead.
//
// Thread rule: set the handlers, then open(). Handlers run on this object's threads until close().
#pragma once
#include <httplib.h>

#include <thread>
#include <vector>

#include "api/http_lobby.h"
#include "platform/io/net.h"

namespace sp::api {

// The number in the request's Content-Length, or 0 without one.
uint64_t content_length(const httplib::Request& request);
// The token of "Authorization: Storpool v1:TOKEN". `scheme` is in small letters. Empty for others.
std::string token_of(const httplib::Request& request, std::string_view scheme = "storpool v1:");

class HttpFront : public httplib::Server {
 public:
  struct Options {
    uint32_t threads = 1;
    size_t body_bytes_max = 0;  // as they come over the connection; reading more fails
    bool keeps_alive = true;    // else each connection ends with its first answer
    bool floating = false;      // the address need not be one of this host yet
    std::chrono::milliseconds accept_patience{10'000};
    HttpLobby::Ended ended;
    HttpTls tls{};
  };
  ~HttpFront() override { close(); }

  // The address that it listens on; port 0 takes any free one. Code::exists: it is in use.
  // A path as the address means a unix socket.
  Result<io::Address> open(const io::Address& address, const Options& options);
  // Waits for the handlers that run.
  void close();

  // For a handler: the connection of its request.
  static const HttpVisitor& visitor();

 private:
  Result<io::Address> bind(const io::Address& address, bool floating);
  // Answers one request. False: the connection cannot be used for another one.
  bool answer(HttpVisitor& visitor, const Options& options);
  // The library's process_request(), whose arguments depend on its version. `Self` is HttpFront.
  template <class Self>
  static bool process(Self& self, httplib::Stream& stream, bool is_last, bool& closes,
                      const std::function<void(httplib::Request&)>& prepare);

  std::unique_ptr<HttpLobby> lobby_;
  std::vector<std::thread> threads_;
};

}  // namespace sp::api
