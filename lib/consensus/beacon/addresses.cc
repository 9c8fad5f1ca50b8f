#include "consensus/beacon/addresses.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/rooms.h"
#include "cluster/wire/trust.h"

namespace sp::beacon {

namespace {

constexpr auto network_news_interval = std::chrono::seconds(1);
constexpr auto conflict_told_after = std::chrono::seconds(5);  // a reload takes less

io::Address address_of(const map::Node& checked) { return *io::Address::parse(checked.address); }

}  // namespace

Status Addresses::check(const std::vector<map::Node>& nodes, ServiceId self) {
  std::set<NodeId> ids;
  for (const map::Node& node : nodes) {
    if (node.id == 0 || node.id > limits::nodes_max)
      return Error(Code::invalid, fmt::format("node ids are 1 to {}", limits::nodes_max));
    if (auto address = io::Address::parse(node.address); !address.ok())
      return std::move(address).error().with(
          fmt::format("address of the beacon of node {}", node.id));
    if (!ids.insert(node.id).second)
      return Error(Code::invalid, fmt::format("node {} is there twice", node.id));
  }
  if (self.kind != ServiceKind::beacon || !ids.contains(self.node))
    return Error(Code::invalid,
                 fmt::format("node {} is not among the nodes of sp.toml", self.node));
  return {};
}

Addresses::Addresses(io::Host& host, Links& links, const Options& options)
    : host_(host),
      links_(links),
      self_(options.self.service.node),
      read_nodes_(options.reload),
      nodes_(options.nodes) {}

const map::Node& Addresses::own() const {
  return *std::ranges::find(nodes_, self_, &map::Node::id);
}

std::map<NodeId, io::Address> Addresses::first() const {
  std::map<NodeId, io::Address> addresses;
  for (const map::Node& node : nodes_) addresses[node.id] = address_of(node);
  return addresses;
}

std::map<NodeId, std::string> Addresses::others() const {
  std::map<NodeId, std::string> addresses;
  for (const map::Node& node : nodes_) addresses[node.id] = node.other_addresses;
  return addresses;
}

Status Addresses::listen(const map::Map& map) {
  reloads_ = map.cluster.reloads;
  follow(map);
  return links_.listen(address_of(own()), !own().other_addresses.empty());
}

bool Addresses::follow(const map::Map& map) {
  const bool reads = std::exchange(reloads_, map.cluster.reloads) != map.cluster.reloads;
  if (reads) {
    const Status read = reload();
    trouble_ = read.ok() ? "" : "keeps its earlier addresses: " + read.error().message();
    if (!read.ok())
      host_.log.warning("the addresses stay as they were", {{"why", read.error().message()}});
    tell_at_ = host_.clock.now();
  }
  if (reads || conflict_.empty()) conflict_since_ = host_.clock.now();
  conflict_ = conflict_with(map);
  wire::AddressBook book = wire::AddressBook::of(map);
  book.nodes[self_] = map::ips_of(own());
  links_.networks().follow(std::move(book));
  links_.networks().trust().follow(map);
  keep_earlier_addresses(map);
  return reads;
}

// The file may have changed since the last start. Services that have run since then dial the
// earlier addresses, and learn the new ones only here. The first map may be an old snapshot, so the
// last one counts that does not have the new addresses yet.
void Addresses::keep_earlier_addresses(const map::Map& map) {
  const auto agreed = map.nodes.find(self_);
  if (agreed == map.nodes.end() || knows_earlier_addresses_) return;
  const map::NodeIps now = map::ips_of(own());
  std::vector<std::string> earlier;
  for (const std::string& ip : map::ips_of(agreed->second)) {
    if (ip.empty()) continue;
    knows_earlier_addresses_ = std::ranges::count(now, ip) != 0;
    if (knows_earlier_addresses_) return;  // they get here by this one
    earlier.push_back(ip);
  }
  links_.networks().keep_listening_on(std::move(earlier));
}

// Each file may be right by itself, and yet two files may list the networks in different orders.
std::string Addresses::conflict_with(const map::Map& map) const {
  for (const map::Node& node : nodes_) {
    const auto agreed = map.nodes.find(node.id);
    if (agreed == map.nodes.end() || !agreed->second.up) continue;
    const map::NodeIps listed = map::ips_of(node);
    const map::NodeIps used = map::ips_of(agreed->second);
    for (size_t network = 0; network < listed.size(); ++network) {
      const bool is_missing = network >= used.size() || used[network].empty();
      if (listed[network].empty() || (!is_missing && listed[network] == used[network])) continue;
      return fmt::format(
          "expects node {} at {} on network {}, but that node {}: give all nodes the same "
          "sp.toml, then run 'sp-node reload'",
          node.id, listed[network], network + 1,
          is_missing ? "has no address there" : "uses " + used[network]);
    }
  }
  return map::why_not_room(map, self_, own().room);
}

Status Addresses::reload() {
  if (!read_nodes_) return {};
  SP_TRY(const std::vector<map::Node> read, read_nodes_());
  SP_CHECK(check(read, {ServiceKind::beacon, self_, 1}));
  for (map::Node& node : nodes_) {
    const auto now = std::ranges::find(read, node.id, &map::Node::id);
    if (now == read.end()) continue;
    node.address = now->address;
    node.other_addresses = now->other_addresses;
    node.room = now->room;
  }
  return {};
}

std::optional<wire::NetworkNews> Addresses::news(const Peers& peers, uint64_t term) {
  const io::Instant now = host_.clock.now();
  if (std::exchange(told_term_, term) == term && now < tell_at_) return std::nullopt;
  tell_at_ = now + network_news_interval;
  wire::NetworkNews news{own().address, own().other_addresses, reloads_, trouble_, peers.ways()};
  news.room.text = own().room;
  if (news.trouble.empty() && now - conflict_since_ >= conflict_told_after)
    news.trouble = conflict_;
  const size_t networks = map::ips_of(own()).size();
  std::erase_if(news.ways,
                [networks](const wire::WayNews& way) { return way.network >= networks; });
  log_changes(news.ways);
  return news;
}

void Addresses::log_changes(const std::vector<wire::WayNews>& ways) {
  for (const wire::WayNews& way : ways) {
    auto& logged = logged_.try_emplace({way.peer, way.network}, wire::WayState::good).first->second;
    if (way.state == wire::WayState::unknown || std::exchange(logged, way.state) == way.state)
      continue;
    if (way.state == wire::WayState::good)
      host_.log.info("a network is good again",
                     {{"network", way.network + 1}, {"to_node", way.peer}});
    else
      host_.log.warning(
          "a network has a fault",
          {{"network", way.network + 1}, {"to_node", way.peer}, {"state", name_of(way.state)}});
  }
}

}  // namespace sp::beacon
