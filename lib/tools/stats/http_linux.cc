#include "tools/stats/http_linux.h"

#include <httplib.h>

#include <future>
#include <numeric>

#include "api/client_lookout.h"
#include "api/http_front.h"

namespace sp::stats {

namespace {

constexpr uint32_t http_threads = 16;

class LibraryEndpoint final : public Endpoint {
 public:
  LibraryEndpoint(Scrape scrape, std::shared_ptr<Doorman> doorman)
      : scrape_(std::move(scrape)), doorman_(std::move(doorman)) {
    // Before the library reads a body, which nothing here has.
    server_.set_pre_routing_handler(
        [this](const httplib::Request& request, httplib::Response& response) {
          answer(request, response);
          return httplib::Server::HandlerResponse::Handled;
        });
  }

  ~LibraryEndpoint() override { server_.close(); }

  Status listen(const io::Address& address, std::function<void(Error)> ended, bool is_ahead) {
    const auto bound = server_.open(address, {.threads = http_threads,
                                              .keeps_alive = false,
                                              .floating = is_ahead,
                                              .ended = std::move(ended),
                                              .tls = {doorman_ ? doorman_->keyring() : nullptr}});
    if (bound.ok()) return {};
    return Error(bound.error().code(),
                 bound.error().message() + "; see stat_port in sp.toml(5), and --listen");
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
    if (doorman_) {
      std::string token = api::token_of(request, "bearer ");
      if (token.empty()) token = api::token_of(request);
      const auto verdict =
          doorman_->judge(api::HttpFront::visitor().channel, token, request.remote_addr);
      if (verdict.status != 200) return refuse(verdict.status, verdict.why);
    }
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
  const std::shared_ptr<Doorman> doorman_;
  api::HttpFront server_;
};

io::Address answering_address(const std::vector<io::Address>& addresses) {
  if (addresses.size() == 1) return addresses.front();
  std::vector<size_t> order(addresses.size());
  std::iota(order.begin(), order.end(), 0);
  return addresses
      [api::Lookout(addresses, "", std::chrono::milliseconds(500)).find(order).value_or(0)];
}

}  // namespace

std::vector<io::Address> stat_addresses(const cli::Config& config) {
  std::vector<std::future<io::Address>> asked;
  asked.reserve(config.nodes.size());
  for (const auto& [id, node] : config.nodes)
    asked.push_back(
        std::async(std::launch::async, answering_address, cli::addresses_of(node, node.stat_port)));
  std::vector<io::Address> addresses;
  addresses.reserve(asked.size());
  for (auto& one : asked) addresses.push_back(one.get());
  return addresses;
}

Result<std::unique_ptr<Endpoint>> Endpoint::start(const io::Address& address, Scrape scrape,
                                                  std::function<void(Error)> ended, bool is_ahead,
                                                  std::shared_ptr<Doorman> doorman) {
  auto endpoint = std::make_unique<LibraryEndpoint>(std::move(scrape), std::move(doorman));
  SP_CHECK(endpoint->listen(address, std::move(ended), is_ahead));
  return std::unique_ptr<Endpoint>(std::move(endpoint));
}

Result<std::vector<Sample>> samples_in(const api::HttpAnswer& answer, const io::Address& address) {
  if (!answer.why.empty()) return Error(Code::not_authorised, answer.why);
  if (!answer.ok()) return Error(Code::unreachable, "no answer at " + address.text());
  if (answer.status == 403 || (answer.status == 401 && answer.node != 0))
    return Error(Code::not_authorised,
                 "its metrics need the key of a node: run this on a node, as root");
  auto samples = parse_exposition(answer.body);
  if (samples.ok()) return samples;
  return Error(Code::unreachable, "what answers at " + address.text() + " is no sp-stat");
}

}  // namespace sp::stats
