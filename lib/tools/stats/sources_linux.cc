#include "tools/stats/sources_linux.h"

#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>

#include <deque>
#include <future>
#include <set>

#include "cluster/map/client_host.h"
#include "platform/base/units.h"
#include "platform/os/os_linux.h"
#include "tools/cli/node_keys.h"
#include "tools/stats/http_linux.h"

namespace sp::stats {

namespace {

constexpr size_t sources_asked_max = 128;  // at a time
constexpr std::chrono::seconds host_list_patience{1};

// It trusts only the hosts, and shows the certificate of this node's scraper.
std::shared_ptr<api::Transport> transport_to_hosts(const cli::Config& config, NodeId own,
                                                   const wire::TrustList& hosts) {
  api::Keyring::Sources keys{.trust = [hosts] { return Result(hosts); },
                             .purpose = api::Purpose::scraper};
  if (const auto node = cli::own_node(config, own); node.ok()) {
    keys.node = node->id;
    keys.seeds = [store = cli::key_store(config, *node)] { return store->load_seeds(); };
  }
  return std::make_shared<api::Transport>(std::make_shared<api::Keyring>(std::move(keys)),
                                          api::Purpose::metrics, api::Transport::Clear::never);
}

std::vector<Source> hosts_among(const std::vector<Sample>& samples, const cli::Config& config,
                                NodeId own) {
  std::vector<Source> hosts;
  wire::TrustList trust{.cluster = config.cluster_id};
  for (const Sample& sample : samples) {
    if (sample.name != "sp_cluster_host_up") continue;
    const auto number = parse_number(sample.label("node"), map::host_number_last);
    const auto key = crypto::PublicKey::parse(sample.label("key"));
    if (!number.ok() || *number < map::host_number_first) continue;
    const auto id = static_cast<NodeId>(*number);
    const auto address =
        io::Address::parse(io::Address{sample.label("address"), config.stat_port}.text());
    if (!address.ok() || address->port == 0) continue;
    if (key) trust.nodes[id].keys.push_back(*key);
    hosts.push_back({id, sample.label("name"), *address, nullptr, sample.value != 0});
  }
  const auto transport = transport_to_hosts(config, own, trust);
  for (Source& host : hosts) host.transport = transport;
  return hosts;
}

// Connecting a UDP socket chooses the route, and sends nothing. Empty: there is no route.
std::string own_ip_towards(const io::Address& peer) {
  const addrinfo hints{.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_DGRAM};
  addrinfo* found = nullptr;
  if (::getaddrinfo(peer.host.c_str(), std::to_string(peer.port).c_str(), &hints, &found) != 0)
    return "";
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);
  const os::Fd socket(::socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_storage storage{};
  auto* const own = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  char ip[NI_MAXHOST];
  if (!socket || ::connect(socket.number(), found->ai_addr, found->ai_addrlen) != 0 ||
      ::getsockname(socket.number(), own, &size) != 0 ||
      ::getnameinfo(own, size, ip, sizeof ip, nullptr, 0, NI_NUMERICHOST) != 0)
    return "";
  return ip;
}

}  // namespace

std::string Source::text() const {
  return fmt::format("{} {} ({})", map::is_host(id) ? "host" : "node", id, name);
}

std::vector<Source> node_sources(const cli::Config& config, NodeId own) {
  const auto transport = cli::metrics_transport(config, own);
  const std::vector<io::Address> addresses = stat_addresses(config);
  std::vector<Source> nodes;
  for (const auto& [id, node] : config.nodes)
    nodes.push_back({id, node.name, addresses[nodes.size()], transport});
  return nodes;
}

Result<std::vector<Source>> host_sources(const cli::Config& config, NodeId own) {
  std::vector<Source> managers = node_sources(config, own);
  std::erase_if(managers, [&](const Source& node) { return !config.nodes.at(node.id).mgmt; });
  api::HttpQuestion question = local_metrics_question(host_list_patience);
  question.target = "/metrics?parts=cluster";
  Result<std::vector<Source>> hosts =
      Error(Code::unreachable,
            "the hosts are not known, because the sp-stat of the active management node does not "
            "answer: see sp-status, and run this command on a node as root");
  const auto tells_of_cluster = [&](const Sample& sample) {
    return sample.name == "sp_cluster_node_up" && sample.label("cluster") == config.cluster_name;
  };
  ask_sources(managers, question, [&](const Source& node, const api::HttpAnswer& answer) {
    const auto samples = samples_in(answer, node.address);
    if (samples.ok() && std::ranges::any_of(*samples, tells_of_cluster))
      hosts = hosts_among(*samples, config, own);
    return !hosts.ok();
  });
  return hosts;
}

void ask_sources(const std::vector<Source>& sources, const api::HttpQuestion& question,
                 const std::function<bool(const Source&, const api::HttpAnswer&)>& take) {
  struct Asked {
    std::shared_ptr<api::HttpCall> call;
    std::chrono::steady_clock::time_point deadline;
    std::future<api::HttpAnswer> answer;
  };
  std::deque<Asked> open;
  auto next = sources.begin();
  for (const Source& source : sources) {
    for (; next != sources.end() && open.size() < sources_asked_max; ++next) {
      const auto call = std::make_shared<api::HttpCall>(next->transport, next->address, question);
      const auto patience = question.connect_within + question.silence_max;
      open.push_back({call, std::chrono::steady_clock::now() + patience,
                      std::async(std::launch::async, [call] { return call->run(); })});
    }
    Asked& first = open.front();
    if (first.answer.wait_until(first.deadline) != std::future_status::ready) first.call->stop();
    api::HttpAnswer answer = first.answer.get();
    open.pop_front();
    if (map::is_host(source.id) && answer.ok() && answer.node != source.id)
      answer = {.outcome = api::HttpAnswer::Outcome::untrusted};
    if (map::is_host(source.id) && answer.outcome == api::HttpAnswer::Outcome::untrusted)
      answer.why = fmt::format("what answers at {} does not prove the key of that host",
                               source.address.text());
    if (!take(source, answer)) break;
  }
  for (const Asked& rest : open) rest.call->stop();
}

api::HttpQuestion local_metrics_question(std::chrono::seconds patience) {
  return {.target = "/metrics?parts=local", .connect_within = patience, .silence_max = patience};
}

Result<std::vector<Sample>> samples_of(const cli::Config& config, const Source& source,
                                       const api::HttpAnswer& answer) {
  SP_TRY(std::vector<Sample> samples, samples_in(answer, source.address));
  if (samples.empty() || samples.front().label("cluster") != config.cluster_name ||
      samples.front().label("node") != std::to_string(source.id))
    return Error(Code::unreachable, "the sp-stat of another node answers at its address");
  return samples;
}

std::vector<io::Address> addresses_towards_nodes(const cli::Config& config, uint16_t port) {
  std::set<std::string> seen{""};
  std::vector<io::Address> addresses;
  for (const auto& [id, node] : config.nodes)
    for (const io::Address& peer : cli::addresses_of(node, port))
      if (const std::string ip = own_ip_towards(peer); seen.insert(ip).second)
        addresses.push_back({ip, port});
  return addresses;
}

}  // namespace sp::stats
