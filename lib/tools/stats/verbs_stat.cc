#include <fmt/format.h>

#include "platform/io/linux/real_host.h"
#include "tools/stats/collector_linux.h"
#include "tools/stats/http_linux.h"
#include "tools/stats/sources_linux.h"
#include "tools/stats/verbs.h"

namespace sp::stats {

namespace {

constexpr std::chrono::seconds routes_fresh_for{10}, host_patience{1};

class StatService {
 public:
  StatService(cli::Daemon& daemon, const cli::Config& config, const cli::NodeConfig& node,
              std::unique_ptr<Collector> collector)
      : daemon_(daemon),
        config_(config),
        collector_(std::move(collector)),
        doorman_(std::make_shared<Doorman>(config, node)),
        timer_(daemon.host().reactor) {}

  Status listen(const io::Address& address, bool is_ahead) {
    const auto ended = [&daemon = daemon_](Error why) {
      daemon.real().post_from_other_thread(
          [&daemon, why = std::make_shared<Error>(std::move(why))] { daemon.finish(*why); });
    };
    SP_TRY(endpoints_[address.host],
           Endpoint::start(address, std::bind_front(&Collector::scrape, collector_.get()), ended,
                           is_ahead, doorman_));
    return {};
  }

  // sp.toml has no addresses of hosts. The storage network may come up after the default route.
  void follow_routes() {
    timer_.arm(routes_fresh_for, [this] { follow_routes(); });
    std::vector<io::Address> wanted = addresses_towards_nodes(config_, config_.stat_port);
    wanted.push_back({"127.0.0.1", config_.stat_port});
    std::erase_if(endpoints_, [&](const auto& endpoint) {
      return std::ranges::count(wanted, endpoint.first, &io::Address::host) == 0;
    });
    for (const io::Address& address : wanted) {
      if (endpoints_.contains(address.host)) continue;
      if (const Status open = listen(address, true); !open.ok())
        daemon_.host().log.warning("the metrics are not served at this address",
                                   {{"address", address.text()}, {"why", open.error().message()}});
    }
  }

 private:
  cli::Daemon& daemon_;
  const cli::Config config_;
  const std::unique_ptr<Collector> collector_;
  const std::shared_ptr<Doorman> doorman_;
  std::map<std::string, std::unique_ptr<Endpoint>> endpoints_;  // destroyed before the collector
  io::Timer timer_;
};

}  // namespace

Result<std::shared_ptr<void>> start_service(cli::Daemon& daemon, cli::Remote& remote,
                                            std::optional<io::Address> listen,
                                            std::chrono::milliseconds refresh) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  const auto addresses = listen ? std::vector{*listen} : cli::addresses_of(node, node.stat_port);
  SP_TRY(auto collector, Collector::make(remote));
  collector->keep_reading(refresh);
  auto service = std::make_shared<StatService>(daemon, config, node, std::move(collector));
  for (const io::Address& address : addresses)
    SP_CHECK(service->listen(address, addresses.size() > 1));
  if (map::is_host(node.id) && !listen) service->follow_routes();
  daemon.ready("answers on " + addresses.front().text());
  return std::shared_ptr<void>(std::move(service));
}

Status print(cli::Remote& remote, Parts parts) {
  if (remote.output.format == cli::Format::tsv)
    return Error(Code::invalid, "metrics are printed as text, or with --json");
  SP_TRY(const auto collector, Collector::make(remote));
  Status read = collector->read_once(parts);
  std::string text = collector->scrape(parts, Dialect::prometheus);
  if (remote.output.format == cli::Format::json) {
    SP_TRY(const std::vector<Sample> samples, parse_exposition(text));
    text = samples_json(samples);
  }
  fmt::print("{}", text);
  return read;
}

Status print_targets(const cli::Config& config) {
  const char* before = "[";
  const std::vector<io::Address> addresses = stat_addresses(config);
  auto address = addresses.begin();
  for (const auto& [id, node] : config.nodes) {
    api::Json json;
    json.begin_object().key("targets").begin_array();
    json.text(address++->text()).end_array();
    json.key("labels").begin_object().put("cluster", config.cluster_name);
    json.put("node", std::to_string(id)).end_object().end_object();
    fmt::print("{}\n{}", std::exchange(before, ","), json.take());
  }
  fmt::print("{}\n", config.nodes.empty() ? "[]" : "\n]");
  return {};
}

Status print_host_targets(cli::Remote& remote) {
  SP_TRY(const cli::Config config, remote.config());
  const auto own = static_cast<NodeId>(remote.cluster_options().node.value_or(0));
  SP_TRY(const std::vector<Source> hosts, host_sources(config, own));
  const api::HttpQuestion question{.target = api::tls_path,
                                   .connect_within = host_patience,
                                   .silence_max = host_patience,
                                   .wants_authority = true};
  const char* before = "[";
  ask_sources(hosts, question, [&](const Source& host, const api::HttpAnswer& answer) {
    api::Json json;
    json.begin_object().key("targets").begin_array().text(host.address.text()).end_array();
    json.key("labels").begin_object().put("cluster", config.cluster_name);
    json.put("node", std::to_string(host.id)).put("__meta_sp_name", host.name);
    json.put("__meta_sp_authority", answer.authority).end_object().end_object();
    fmt::print("{}\n{}", std::exchange(before, ","), json.take());
    return true;
  });
  fmt::print("{}\n", hosts.empty() ? "[]" : "\n]");
  return {};
}

}  // namespace sp::stats
