// The part "links" of a proof: each direction between two nodes, on each network. iperf3 first
// floods the link. It then sends so slowly that no queue forms, which shows the delay and the loss.
#include <fmt/format.h>

#include <algorithm>

#include "platform/base/limits.h"
#include "tools/cli/output.h"
#include "tools/setup/proof_volumes.h"

namespace sp::setup {

namespace {

constexpr double rate_factor_max = 2, delay_factor_max = 3;
constexpr double delay_slack_us = 300;
constexpr double witness_delay_us_max = 100'000;  // without one room, each lease waits for it
constexpr double loss_max = 0.001, resent_least = 5;
constexpr int segment_bytes = 1200;
constexpr uint16_t server_port_first = 4711;

struct ProvenLink {
  const ProofFacts::Node *from = nullptr, *to = nullptr;
  size_t network = 0;
  std::string kind{}, peers{};  // links with equal `peers` are compared
  bool has_witness = false;
  int tries = 0;
  double mbit_per_second = 0, delay_us = 0, loss = 1;  // the best ones; 0, 0 and 1: none
  std::string fault{};

  std::string file(int attempt) const {
    return fmt::format("link.{}.{}.{}.{}", from->id, to->id, network + 1, attempt);
  }
};

void classify_link(const ProofFacts& facts, ProvenLink& link) {
  const bool from_witness = facts.is_witness(*link.from), to_witness = facts.is_witness(*link.to);
  link.has_witness = from_witness || to_witness;
  if (link.has_witness)
    link.kind = from_witness ? "from a witness" : "to a witness";
  else if (link.from->room != link.to->room)
    link.kind = "between rooms";
  else
    link.kind = link.from->room.empty() ? "between servers" : "in a room";
  link.peers = fmt::format("{} {}", link.network, link.kind);
  // A witness may be nearer to one room.
  if (link.has_witness) link.peers += " " + (from_witness ? link.to : link.from)->room;
}

// iperf3 repeats keys in its member "start", which our parser refuses. The totals come last.
api::Value iperf_totals(const ProofFacts& facts, const std::string& name) {
  constexpr std::string_view key = "\"end\":";
  const std::string* const text = facts.result(name);
  if (text == nullptr) return {};
  for (size_t at = text->find(key); at != std::string::npos; at = text->find(key, at + 1)) {
    const size_t next = text->find_first_not_of(" \t\n", at + key.size());
    if (next == std::string::npos || (*text)[next] != '{') continue;
    const auto rest = api::parse_json("{" + text->substr(at));
    if (rest.ok()) return (*rest)["end"];
  }
  return {};
}

void read_link_results(const ProofFacts& facts, ProvenLink& link) {
  while (facts.result(link.file(link.tries + 1) + ".flood") != nullptr) {
    const std::string file = link.file(++link.tries);
    const api::Value flood = iperf_totals(facts, file + ".flood");
    link.mbit_per_second =
        std::max(link.mbit_per_second, number_in(flood["sum_received"]["bits_per_second"]) / 1e6);
    const api::Value paced = iperf_totals(facts, file + ".paced");
    for (const api::Value& stream : paced["streams"].elements()) {
      const double segments = number_in(stream["sender"]["bytes"]) / segment_bytes;
      const double resent = number_in(stream["sender"]["retransmits"]);
      const double delay_us = number_in(stream["sender"]["min_rtt"]);
      if (segments <= 0 || delay_us <= 0) continue;
      link.loss = std::min(link.loss, resent < resent_least ? 0 : resent / (segments + resent));
      if (link.delay_us == 0 || delay_us < link.delay_us) link.delay_us = delay_us;
    }
  }
}

std::string link_fault(const ProvenLink& link, double usual_rate, double usual_us) {
  if (link.delay_us > 0 && link.loss > loss_max)
    return fmt::format("loses packets: {:.1f} % were sent again", link.loss * 100);
  if (link.delay_us == 0 || link.mbit_per_second == 0)
    return "could not be measured: it is cut, loses most packets, or a firewall closes the port";
  if (link.mbit_per_second * rate_factor_max < usual_rate)
    return fmt::format("is slow: it carries {:.0f} Mbit/s, and similar links {:.0f} Mbit/s",
                       link.mbit_per_second, usual_rate);
  if (usual_us > 0 &&
      link.delay_us > std::max(usual_us * delay_factor_max, usual_us + delay_slack_us))
    return fmt::format("is slow: a round trip takes {:.0f} us, and {:.0f} us on similar links",
                       link.delay_us, usual_us);
  if (link.has_witness && link.delay_us > witness_delay_us_max)
    return fmt::format("is slow: a round trip takes {:.0f} ms, which is too far for a witness",
                       link.delay_us / 1000);
  return "";
}

void compare_links(const std::vector<ProvenLink*>& peers) {
  std::vector<double> rates, delays;
  for (const ProvenLink* link : peers) {
    rates.push_back(link->mbit_per_second);
    delays.push_back(link->delay_us);
  }
  for (size_t i = 0; i < peers.size(); ++i)
    peers[i]->fault =
        link_fault(*peers[i], reference_of(rates, i, false), reference_of(delays, i, true));
}

std::vector<ProvenLink> measured_links(const ProofFacts& facts) {
  std::vector<ProvenLink> links;
  for (const ProofFacts::Node& from : facts.nodes) {
    for (const ProofFacts::Node& to : facts.nodes) {
      for (size_t i = 0; i < std::min(from.addresses.size(), to.addresses.size()); ++i) {
        if (from.id == to.id || from.addresses[i].empty() || to.addresses[i].empty()) continue;
        links.push_back({&from, &to, i});
        classify_link(facts, links.back());
        read_link_results(facts, links.back());
      }
    }
  }
  return links;
}

void find_link_faults(std::vector<ProvenLink>& links) {
  std::map<std::string, std::vector<ProvenLink*>> by_peers;
  for (ProvenLink& link : links) by_peers[link.peers].push_back(&link);
  for (const auto& [name, peers] : by_peers) compare_links(peers);
}

// Firewalls are open for the ports of all servers that a node may have.
uint16_t spare_port(const ProofFacts::Node& node) {
  const auto last = static_cast<uint16_t>(server_port_first + limits::servers_per_node_max - 1);
  for (uint16_t port = last; port >= server_port_first; --port) {
    if (!node.server_ports.contains(port)) return port;
  }
  return last + 1;
}

std::string link_step(const ProvenLink& link) {
  return fmt::format("{} {} {} {} {} {} {} {}\n", link.file(link.tries + 1), link.from->id,
                     link.from->addresses[link.network], link.to->id,
                     link.to->addresses[link.network], spare_port(*link.to),
                     link.has_witness ? "4M" : "40M", segment_bytes);
}

}  // namespace

// The first tries run side by side on different nodes. They may share a cable between two switches,
// so an outlier is tried again alone.
std::string link_steps(const ProofFacts& facts) {
  std::vector<ProvenLink> links = measured_links(facts);
  std::set<NodeId> busy;
  std::string lines;
  for (const ProvenLink& link : links) {
    if (link.tries > 0 || busy.contains(link.from->id) || busy.contains(link.to->id)) continue;
    busy.insert({link.from->id, link.to->id});
    lines += link_step(link);
  }
  if (!lines.empty()) return lines;
  find_link_faults(links);
  for (const ProvenLink& link : links) {
    if (!link.fault.empty() && link.tries < proof_tries_max) return link_step(link);
  }
  return "";
}

ProofPart judge_links(const ProofFacts& facts) {
  std::vector<ProvenLink> links = measured_links(facts);
  if (links.empty())
    return {.name = "links", .notes = {"one node has no links"}, .is_skipped = true};
  find_link_faults(links);
  ProofPart part{"links"};
  cli::Table table({{"from", "FROM"},
                    {"to", "TO"},
                    {"network", "NETWORK"},
                    {"kind", "KIND"},
                    {"mbit_per_second", "MBIT/S"},
                    {"round_trip_us", "ROUND TRIP us"},
                    {"loss_percent", "LOSS %"}});
  for (const ProvenLink& link : links) {
    if (!link.fault.empty())
      part.faults.push_back(fmt::format("the link from node {} to node {} on network {} {}",
                                        link.from->id, link.to->id, link.network + 1, link.fault));
    table.add({uint64_t{link.from->id}, uint64_t{link.to->id}, uint64_t{link.network + 1},
               link.kind, link.mbit_per_second, link.delay_us, link.loss * 100});
  }
  part.table = table.format({});
  return part;
}

}  // namespace sp::setup
