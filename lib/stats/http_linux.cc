#include "stats/http_linux.h"

#include <httplib.h>

#include <atomic>
#include <cstring>
#include <future>
#include <thread>

namespace sp::stats {

namespace {

constexpr size_t http_threads = 16;
// A connection holds a thread: none may do so for long without a request.
constexpr time_t silence_max_s = 2;

class LibraryEndpoint final : public Endpoint {
 public:
  explicit LibraryEndpoint(Scrape scrape) : scrape_(std::move(scrape)) {
    server_.new_task_queue = [] { return new httplib::ThreadPool(http_threads); };
    // Not the library's SO_REUSEPORT, with which two processes would share the scrapes.
    server_.set_socket_options([](int socket) {
      const int yes = 1;
      setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    });
    server_.set_tcp_nodelay(true).set_keep_alive_max_count(1);
    server_.set_keep_alive_timeout(silence_max_s).set_read_timeout(silence_max_s);
    // Before the library reads a body, which nothing here has.
    server_.set_pre_routing_handler(
        [this](const httplib::Request& request, httplib::Response& response) {
          answer(request, response);
          return httplib::Server::HandlerResponse::Handled;
        });
  }

  ~LibraryEndpoint() override {
    if (!thread_.joinable()) return;
    is_ending_ = true;
    while (!server_.is_running() && !has_ended_) std::this_thread::yield();  // stop() needs that
    server_.stop();
    thread_.join();
  }

  Status listen(const io::Address& address, std::function<void(Error)> ended) {
    if (!server_.bind_to_port(address.host, address.port)) {
      const int number = errno;
      return Error(number == EADDRINUSE ? Code::exists : Code::invalid,
                   "cannot listen on " + address.text() + ": " + std::strerror(number) +
                       "; see stat_port in sp.toml(5), and --listen");
    }
    thread_ = std::thread([this, address, ended = std::move(ended)] {
      server_.listen_after_bind();
      has_ended_ = true;
      if (!is_ending_) ended(Error(Code::io, "cannot take connections on " + address.text()));
    });
    return {};
  }

 private:
  // With a length that it is told, the library does not compress: that costs more than a scrape.
  static void send(httplib::Response& response, std::string text, const char* type) {
    const auto body = std::make_shared<const std::string>(std::move(text));
    response.set_content_provider(
        body->size(), type, [body](size_t offset, size_t size, httplib::DataSink& sink) {
          return offset <= body->size() && size <= body->size() - offset &&
                 sink.write(body->data() + offset, size);
        });
  }

  void answer(const httplib::Request& request, httplib::Response& response) const {
    const auto refuse = [&](int status, const std::string& why) {
      response.status = status;
      send(response, why + "\n", "text/plain");
    };
    if (request.method != "GET" && request.method != "HEAD") return refuse(405, "ask by GET");
    if (request.path != "/metrics") return refuse(404, "sp-stat answers at /metrics");
    const auto parts = Parts::parse(request.get_param_value("parts"));
    if (!parts.ok()) return refuse(400, parts.error().message());
    if (request.get_header_value("Accept").find("application/openmetrics-text") ==
        std::string::npos)
      return send(response, scrape_(*parts, Dialect::prometheus),
                  "text/plain; version=0.0.4; charset=utf-8");
    send(response, scrape_(*parts, Dialect::open_metrics),
         "application/openmetrics-text; version=1.0.0; charset=utf-8");
  }

  const Scrape scrape_;
  httplib::Server server_;
  std::atomic<bool> is_ending_ = false, has_ended_ = false;
  std::thread thread_;
};

Result<std::vector<Sample>> scrape_one(const io::Address& address, std::chrono::seconds patience) {
  httplib::Client client(address.host, address.port);
  client.set_connection_timeout(patience.count());
  client.set_read_timeout(patience.count());
  client.set_write_timeout(patience.count());
  const httplib::Result answer = client.Get("/metrics?parts=local");
  if (!answer) return Error(Code::unreachable, "no answer at " + address.text());
  auto samples = parse_exposition(answer->body);
  if (samples.ok()) return samples;
  return Error(Code::unreachable, "what answers at " + address.text() + " is no sp-stat");
}

}  // namespace

Result<std::unique_ptr<Endpoint>> Endpoint::start(const io::Address& address, Scrape scrape,
                                                  std::function<void(Error)> ended) {
  auto endpoint = std::make_unique<LibraryEndpoint>(std::move(scrape));
  SP_CHECK(endpoint->listen(address, std::move(ended)));
  return std::unique_ptr<Endpoint>(std::move(endpoint));
}

std::vector<Result<std::vector<Sample>>> scrape_all(const std::vector<io::Address>& addresses,
                                                    std::chrono::seconds patience) {
  std::vector<std::future<Result<std::vector<Sample>>>> asked;
  asked.reserve(addresses.size());
  for (const io::Address& address : addresses)
    asked.push_back(std::async(std::launch::async, scrape_one, address, patience));
  std::vector<Result<std::vector<Sample>>> answers;
  answers.reserve(asked.size());
  for (auto& one : asked) answers.push_back(one.get());
  return answers;
}

}  // namespace sp::stats
