// HttpServer: HTTP around an Api. Its own threads speak HTTP and hand requests over to the reactor;
// nothing else of this process is touched by them. What the Api refuses as `notActive` is passed on
// to the active service (http/relay.h).
//
// Bounds: limits::api_http_threads requests are answered at a time. Connections without a whole
// request hold no thread (http_lobby.h); a body has at most limits::api_json_bytes_max bytes, and
// is read only where the token is right. A connection is closed after a second without a request,
// and after 10 s of silence within one. Thread rule: start and destroy on the reactor's thread.
// Destroying it answers what is pending with `tryAgain`, and waits for its threads, at most some
// seconds.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "api/http_lobby.h"
#include "mgmt/http/page.h"
#include "mgmt/requests/api.h"
#include "platform/io/net.h"

namespace sp::mgmt {

struct HttpOptions {
  std::string token;  // requests with another one are refused here; empty: `handle` looks at it
  // On the reactor's thread, once: nobody can connect any more, and that will not change. Who has
  // the server should end, so that another management service becomes active.
  std::function<void(Error)> ended;
  std::chrono::milliseconds accept_patience{10'000};  // with errors of accept(2)
  bool floating = false;  // the address need not be one of this host yet: IP_FREEBIND of ip(7)
  std::optional<PagePlaces> page{};  // its files need no token; nothing: they are not served
  std::shared_ptr<Gate> gate{};      // in the place of `token`
  HttpTls tls{};
  std::function<std::string()> tls_state{};  // the answer to tls_path; called on any thread
  std::shared_ptr<audit::Store> audit{};     // gets the refused tokens; may be null
};

class HttpServer {
 public:
  // Runs work on the reactor's thread; called from other threads
  // (io::RealHost::post_from_other_thread).
  using Post = std::function<void(Callback<void()>)>;
  using Handle = std::function<void(Request, Callback<void(Response)>)>;

  // Code::exists when the address is in use. Port 0: any free port, see address().
  // A path means a unix socket, on which root needs no token.
  static Result<std::unique_ptr<HttpServer>> start(const io::Address& address, Post post,
                                                   Handle handle, HttpOptions options = {});
  virtual ~HttpServer() = default;
  virtual io::Address address() const = 0;
};

}  // namespace sp::mgmt
