// A simulated cluster of three nodes with node keys, and hosts that are no nodes.
#pragma once
#include <cstdlib>
#include <deque>

#include "cluster/wire/memory_key_store.h"
#include "hypervisor.h"
#include "stage.h"

namespace sp::sim {

class HostRig {
 public:
  using Death = io::SimHost::Death;
  struct Ticket {
    NodeId host = 0;
    std::shared_ptr<wire::MemoryKeyStore> keys;
  };

  explicit HostRig(uint64_t seed, uint32_t networks = 1) : cluster(seed, setup_with(networks)) {
    REQUIRE_EQ(cluster.start(), "");
    cluster.stop_work();
    until([this] { return map().node_keys.size() == map().nodes.size(); });
  }

  const map::Map& map() const { return *cluster.newest_map(); }
  void until(const std::function<bool()>& condition) {
    const io::Instant end = cluster.world.now() + io::Duration(Hypervisor::patience);
    while (!condition()) {
      REQUIRE(cluster.world.now() < end);
      cluster.world.run_for(std::chrono::milliseconds(5));
    }
  }

  // Repeats the call until its outcome is known and final.
  Management::Answer call(const Management::Call& request) {
    std::optional<Management::Answer> answer;
    for (int tries = 0; tries < 10; ++tries) {
      answer.reset();
      cluster.management.call(request, 100, [&](const auto& given) { answer = given; });
      REQUIRE(cluster.world.run_until([&] { return answer.has_value(); }, std::chrono::minutes(5)));
      if (answer->kind != Management::Answer::Kind::unknown && !may_succeed_later(*answer)) break;
    }
    return answer.value_or(Management::Answer());
  }
  Management::Answer post(const std::string& path, const std::string& json = "{}") {
    return call(Management::post(path, json));
  }
  std::string findings() {
    const Management::Answer status = call(Management::get("SpStatus"));
    std::string text;
    for (const api::Value& finding : status.data["warnings"].elements())
      text += finding["code"].text_or_empty() + ": " + finding["text"].text_or_empty() + "\n";
    return text;
  }

  // What sp-host add, or invite, and join do.
  Ticket ticket(const std::string& path, const std::string& arguments) {
    Ticket made{0, std::make_shared<wire::MemoryKeyStore>()};
    cluster.world.random().fill(made.keys->seeds.emplace_back());
    const Management::Answer answer =
        post(path, fmt::format(R"({{{}"publicKey":"{}"}})", arguments,
                               crypto::KeyPair(made.keys->seeds.front()).public_key().text()));
    REQUIRE_EQ(answer.text, "");
    made.host = static_cast<NodeId>(answer.data["id"].integer_or_zero());
    made.keys->list = wire::TrustList::parse(answer.data["trust"].text_or_empty()).value();
    return made;
  }
  Ticket add(const std::string& name) {
    return ticket("SpHostAdd", fmt::format(R"("name":"{}",)", name));
  }
  // On a computer of its own.
  Hypervisor& start(const Ticket& given) {
    client::StandaloneOptions known = cluster.standalone_options(1);
    known.key = {.is_missing = true, .node_keys = given.keys};
    known.beacons.clear();
    for (const auto& [id, node] : map().nodes)
      known.beacons.push_back(io::Address::parse(node.address).value());
    const std::string place = fmt::format("{}.{}", 1 + hosts.size() / 250, 1 + hosts.size() % 250);
    Hypervisor& host = hosts.emplace_back(cluster, given.host, "10.0." + place, known);
    for (uint32_t network = 1; network < cluster.setup.networks; ++network)
      cluster.world.net().add_interface("10.0." + place, static_cast<uint8_t>(network),
                                        fmt::format("10.10{}.{}", network, place));
    return host;
  }
  // Until the key of the ticket is replaced.
  Hypervisor& join(const Ticket& given) {
    Hypervisor& host = start(given);
    until([&] { return is_up(host) && has_own_key(host); });
    return host;
  }

  bool is_up(const Hypervisor& host) const {
    const auto row = map().services.find(map::service_of_host(host.id));
    return row != map().services.end() && row->second.up;
  }
  bool has_own_key(const Hypervisor& host) const {
    return !map().node_keys.at(host.id).is_rotating;
  }
  Cluster::Node& beacon_of(const Hypervisor& host) {
    return cluster.node(map().client_hosts.at(host.id).beacon);
  }

  VolumeId create_volume(const std::string& name) {
    REQUIRE_EQ(post("VolumeCreate",
                    fmt::format(R"({{"name":"{}","template":"work","size":33554432}})", name))
                   .text,
               "");
    return map().find_volume(name)->id;
  }
  Management::Answer reassign(const std::string& volume, const char* what, const Hypervisor& host,
                              bool force = false) {
    return post("VolumesReassignWait", fmt::format(R"([{{"volume":"{}","{}":[{}],"force":{}}}])",
                                                   volume, what, host.id, force));
  }
  // A new volume "disk", with a virtual machine on it.
  VolumeId run_machine(Hypervisor& host) {
    const VolumeId volume = create_volume("disk");
    REQUIRE_EQ(reassign("disk", "rw", host).text, "");
    host.start_machine(volume);
    host.goes_on();
    return volume;
  }
  // Reads the volume back, and judges all reads and writes.
  void verify(Hypervisor& host, VolumeId volume) {
    host.stop_machine();
    Linearizability& history = cluster.history;
    const uint64_t asked = history.next();
    for (const auto& [block, stamp] : host.content(volume, history.blocks(volume)))
      history.read({volume, block}, stamp, asked, history.next());
    CHECK_GT(history.writes(), 10);
    CHECK_EQ(history.check().value_or(""), "");
    CHECK_EQ(cluster.check_now(), "");
  }

  Cluster cluster;
  std::deque<Hypervisor> hosts;

 private:
  static ClusterSetup setup_with(uint32_t networks) {
    ClusterSetup setup = one_volume();
    setup.client_nodes = 1;
    setup.clients_on_storage = true;
    setup.management = 2;
    setup.node_keys = true;
    setup.networks = networks;
    setup.keep_log = false;
    setup.log_entries_kept = 2000;
    setup.snapshot_bytes = 2 << 20;  // for a thousand hosts
    return setup;
  }
};

// The number in an environment variable. `make soak` asks for more than the usual tests.
inline uint64_t count_asked(const char* name, uint64_t usual) {
  const char* const text = std::getenv(name);
  return text == nullptr ? usual : std::stoull(text);
}

}  // namespace sp::sim
