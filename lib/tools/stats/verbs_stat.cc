#include <fmt/format.h>

#include "platform/io/linux/real_host.h"
#include "tools/stats/collector_linux.h"
#include "tools/stats/http_linux.h"
#include "tools/stats/verbs.h"

namespace sp::stats {

namespace {

struct StatService {
  std::unique_ptr<Collector> collector;
  std::vector<std::unique_ptr<Endpoint>> endpoints;  // destroyed first
};

}  // namespace

Result<std::shared_ptr<void>> start_service(cli::Daemon& daemon, cli::Remote& remote,
                                            std::optional<io::Address> listen,
                                            std::chrono::milliseconds refresh) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  const auto addresses =
      listen ? std::vector{*std::move(listen)} : cli::addresses_of(node, node.stat_port);
  auto service = std::make_shared<StatService>();
  SP_TRY(service->collector, Collector::make(remote));
  service->collector->keep_reading(refresh);
  const auto ended = [&daemon](Error why) {
    daemon.real().post_from_other_thread(
        [&daemon, why = std::make_shared<Error>(std::move(why))] { daemon.finish(*why); });
  };
  const auto doorman = std::make_shared<Doorman>(config, node);
  for (const io::Address& address : addresses) {
    SP_TRY(auto endpoint,
           Endpoint::start(address, std::bind_front(&Collector::scrape, service->collector.get()),
                           ended, addresses.size() > 1, doorman));
    service->endpoints.push_back(std::move(endpoint));
  }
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

}  // namespace sp::stats
