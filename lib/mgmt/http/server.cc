#include "mgmt/http/server.h"

#include <fmt/format.h>
#include <httplib.h>
#include <strings.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>

#include "api/errors.h"
#include "api/http_front.h"
#include "mgmt/http/origin.h"
#include "mgmt/http/relay.h"
#include "mgmt/planning/token.h"
#include "mgmt/requests/audit_records.h"
#include "mgmt/requests/gate.h"
#include "platform/base/limits.h"

namespace sp::mgmt {

namespace {

using namespace std::chrono_literals;

// Each costs about 100 bytes and some time on the reactor's thread, however short its text is.
constexpr size_t request_values_max = 500'000;
// Longer than any request takes by itself: a wait, and the confirmation in front of it.
constexpr auto answer_timeout = limits::api_wait_max + 2 * limits::api_confirm_timeout;

// One request, between a thread of HTTP and the reactor.
struct Exchange {
  std::mutex mutex;
  std::condition_variable answered;
  std::optional<Response> response;
};

bool is_careful(const httplib::Request& request) {
  return request.has_header(rules_header) && request.get_header_value(rules_header) != driver_rules;
}

Response refusal(std::string_view name, const std::string& description) {
  const ErrorKind& kind = *error_kind(name);
  return {kind.http_status, error_body(kind, description)};
}

// No less than the values of a JSON text, without building them.
size_t count_values(std::string_view json) {
  size_t count = 1;
  bool in_text = false;
  for (size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    if (c == '"') in_text = !in_text;
    if (in_text && c == '\\') ++i;
    if (!in_text && (c == ',' || c == '[' || c == '{')) ++count;
  }
  return count;
}

class LibraryServer : public HttpServer {
 public:
  LibraryServer(Post post, Handle handle, HttpOptions options)
      : post_(std::move(post)),
        handle_(std::make_shared<Handle>(std::move(handle))),
        options_(std::move(options)) {}
  ~LibraryServer() override {
    stopping_ = true;
    handle_.reset();
    server_.close();
  }

  Status listen(const io::Address& address) {
    server_.set_payload_max_length(limits::api_json_bytes_max);
    server_.set_pre_routing_handler(
        [this](const httplib::Request& request, httplib::Response& response) {
          if (serve_page(request, response) || serve_tls(request, response))
            return Handled::Handled;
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
      if (count_values(body) > request_values_max)
        return put(refusal(names::too_large,
                           fmt::format("a body has at most {} JSON values", request_values_max)),
                   response);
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
    const auto ended = [this](Error error) {
      if (options_.ended)
        post_([ended = options_.ended, error = std::move(error)] { ended(error); });
    };
    // Chunks have heads of their own.
    const auto bound = server_.open(address, {.threads = limits::api_http_threads,
                                              .body_bytes_max = 2 * limits::api_json_bytes_max,
                                              .floating = options_.floating,
                                              .accept_patience = options_.accept_patience,
                                              .ended = ended,
                                              .tls = options_.tls});
    if (!bound.ok() && address.host.starts_with('/')) return bound.error();
    if (!bound.ok())
      return Error(Code::exists, fmt::format("cannot listen on {}: is it in use, or not an "
                                             "address of this host? Ports below 1024 need root",
                                             address.text()));
    address_ = *bound;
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

  // What a client must know before it sends a token. None of it is secret.
  bool serve_tls(const httplib::Request& request, httplib::Response& response) const {
    if (!options_.tls_state || request.method != "GET") return false;
    if (request.path == tls_path)
      response.set_content(options_.tls_state(), "application/json");
    else if (request.path == trust_path && HttpFront::visitor().channel.is_encrypted())
      response.set_content(options_.tls.keyring->trust()->text(), "text/plain");
    else
      return false;
    response.status = 200;
    return true;
  }

  Admission admit(const Request& asked) const {
    if (options_.gate) return options_.gate->admit(asked);
    if (asked.is_local_root || options_.token.empty() || same_secret(asked.token, options_.token))
      return {};
    return {names::not_authorised, std::string(no_valid_token)};
  }

  // What is refused before the body is read: the library would read all of it first.
  Handled refuse_unread(const httplib::Request& request, httplib::Response& response) {
    const std::string coding = request.get_header_value("Transfer-Encoding");
    const Request asked = origin_of(request, options_.tls.keyring.get(), options_.gate.get());
    const Admission admission = admit(asked);
    if (!admission.error.empty() && options_.audit)
      record_stranger(*options_.audit, asked, admission.caller, admission.error);
    if (!admission.error.empty())
      put(refusal(admission.error, admission.why), response);
    else if (request.method != "GET" && request.method != "HEAD" && request.method != "POST")
      put(refusal(names::wrong_method, "calls are made by GET and POST"), response);
    else if (request.method == "POST" && request.is_multipart_form_data())
      put(refusal(names::invalid_param, "the body is a multipart form: send JSON as it is"),
          response);
    else if (content_length(request) > limits::api_json_bytes_max)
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
    if (const std::string word(reason_word(answer.reason)); !word.empty())
      response.set_header(reason_header, word);
    response.body = std::move(answer.body);
  }

  // Careful clients know all addresses, and find the active service themselves.
  static bool wants_relay(const httplib::Request& request, const Request& asked,
                          const Response& refusal) {
    if (asked.member || request.has_header(passed_on_header)) return false;
    if (request.has_header(forward_header)) return request.get_header_value(forward_header) != "no";
    return asked.is_local_root || (!asked.careful && !refusal.careful);
  }

  void serve(const httplib::Request& request, std::string json, httplib::Response& response) {
    Request asked = origin_of(request, options_.tls.keyring.get(), options_.gate.get());
    asked.json = std::move(json);
    asked.careful = is_careful(request);
    asked.by_default = !request.has_header(rules_header);
    Response answer = ask_here(asked);
    if (!answer.active.empty() && wants_relay(request, asked, answer))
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
  const HttpOptions options_;
  Relay relay_{stopping_, options_.tls.keyring};
  HttpFront server_;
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

}  // namespace sp::mgmt
