#include <fmt/format.h>

#include "platform/io/linux/real_host.h"
#include "tools/stats/collector_linux.h"
#include "tools/stats/http_linux.h"
#include "tools/stats/verbs.h"

namespace sp::stats {

namespace {

struct StatService {
  std::unique_ptr<Collector> collector;
  std::unique_ptr<Endpoint> endpoint;  // destroyed first
};

}  // namespace

Result<std::shared_ptr<void>> start_service(cli::Daemon& daemon, cli::Remote& remote,
                                            std::optional<io::Address> listen,
                                            std::chrono::milliseconds refresh) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  const io::Address address = std::move(listen).value_or(io::Address{node.address, node.stat_port});
  auto service = std::make_shared<StatService>();
  SP_TRY(service->collector, Collector::make(remote));
  service->collector->keep_reading(refresh);
  const auto ended = [&daemon](Error why) {
    daemon.real().post_from_other_thread(
        [&daemon, why = std::make_shared<Error>(std::move(why))] { daemon.finish(*why); });
  };
  SP_TRY(service->endpoint,
         Endpoint::start(address, std::bind_front(&Collector::scrape, service->collector.get()),
                         ended));
  daemon.ready("answers on " + address.text());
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
  for (const auto& [id, node] : config.nodes) {
    api::Json json;
    json.begin_object().key("targets").begin_array();
    json.text(io::Address{node.address, node.stat_port}.text()).end_array();
    json.key("labels").begin_object().put("cluster", config.cluster_name);
    json.put("node", std::to_string(id)).end_object().end_object();
    fmt::print("{}\n{}", std::exchange(before, ","), json.take());
  }
  fmt::print("{}\n", config.nodes.empty() ? "[]" : "\n]");
  return {};
}

}  // namespace sp::stats
