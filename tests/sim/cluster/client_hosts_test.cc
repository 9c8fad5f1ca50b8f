// Hosts that are no nodes (sp-host(8)), with the real beacons, servers and management services.
#include <algorithm>

#include "cluster/map/command.h"
#include "host_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;
using Death = HostRig::Death;

// The host must stay up all the time.
void stays_up(HostRig& rig, const Hypervisor& host, io::Duration time) {
  const io::Instant end = rig.cluster.world.now() + time;
  rig.until([&] { return !rig.is_up(host) || rig.cluster.world.now() >= end; });
  REQUIRE(rig.is_up(host));
}

Result<uint64_t> propose_as(HostRig& rig, const Hypervisor& host, const map::Command& command) {
  std::optional<Result<uint64_t>> outcome;
  const_cast<member::Member&>(host.member())  // NOLINT: a host that runs another program
      .command(command, [&](Result<uint64_t> result) { outcome = std::move(result); });
  rig.until([&] { return outcome.has_value(); });
  return outcome.value_or(0);
}

TEST_CASE("a host keeps its device and stays up while each beacon ends in turn") {
  HostRig rig(1);
  Hypervisor& host = rig.join(rig.add("one"));
  CHECK_EQ(host.id, map::host_number_last);
  CHECK_EQ(rig.map().nodes.size(), 3);
  const VolumeId volume = rig.run_machine(host);
  for (const Death death : {Death::process, Death::silent}) {
    Cluster::Node& node = rig.beacon_of(host);
    rig.cluster.end_beacon(node, death);
    stays_up(rig, host, limits::host_moves_within + 3s);
    CHECK_NE(rig.beacon_of(host).id, node.id);
    host.goes_on();
    rig.cluster.start_beacon(node);
    rig.until([&] { return rig.cluster.unsettled().empty(); });
  }
  rig.verify(host, volume);
}

TEST_CASE("a host that a restarted beacon does not know yet comes back without errors") {
  HostRig rig(13);
  Hypervisor& host = rig.join(rig.add("one"));
  const VolumeId volume = rig.run_machine(host);
  const map::AttachmentReady ready{volume, host.id,
                                   rig.map().attachment(volume, host.id)->generation, "/dev/disk"};
  Cluster::Node& first = rig.beacon_of(host);
  for (Cluster::Node& node : rig.cluster.nodes) rig.cluster.end_beacon(node, Death::process);
  // Without a quorum it cannot apply its log, which has the key of the host.
  rig.cluster.start_beacon(first);
  rig.cluster.world.run_for(20s);
  const Result<uint64_t> refused = propose_as(rig, host, ready);
  REQUIRE_FALSE(refused.ok());
  REQUIRE(refused.error().code() == Code::not_authorised);

  for (Cluster::Node& node : rig.cluster.nodes)
    if (node.id != first.id) rig.cluster.start_beacon(node);
  host.goes_on();
  rig.until([&] { return host.member().connected(); });
  stays_up(rig, host, limits::host_moves_within + 3s);
  CHECK(propose_as(rig, host, ready).ok());
  rig.verify(host, volume);
}

TEST_CASE("a host leaves a beacon that answers but is cut off from the others") {
  HostRig rig(2);
  Hypervisor& host = rig.join(rig.add("one"));
  const VolumeId volume = rig.run_machine(host);
  const Cluster::Node& lonely = rig.beacon_of(host);
  for (const Cluster::Node& other : rig.cluster.nodes) {
    if (other.id == lonely.id) continue;
    rig.cluster.world.net().set_link(lonely.ip, other.ip, false);
    rig.cluster.world.net().set_link(other.ip, lonely.ip, false);
  }
  stays_up(rig, host, limits::host_moves_within + 3s);
  CHECK_NE(rig.beacon_of(host).id, lonely.id);
  host.goes_on();
  rig.verify(host, volume);
}

TEST_CASE("a device that does not grow with its volume is reported until it does") {
  HostRig rig(3);
  Hypervisor& host = rig.join(rig.add("one"));
  rig.create_volume("disk");
  REQUIRE_EQ(rig.reassign("disk", "rw", host).text, "");
  for (const bool can_resize : {false, true}) {
    host.can_resize = can_resize;
    REQUIRE_EQ(rig.post("VolumeUpdate/disk", R"({"size":1073741824})").text, "");
    rig.cluster.world.run_for(2 * limits::host_report_interval + 3s);
    CHECK_EQ(rig.findings().find("for disk on client 3007") == std::string::npos, can_resize);
  }
}

TEST_CASE("a host that dies with its beacon is declared down, and its successor gets the volume") {
  HostRig rig(3);
  Hypervisor& host = rig.join(rig.add("one"));
  const VolumeId volume = rig.run_machine(host);
  const uint32_t generation = rig.map().attachment(volume, host.id)->generation;
  rig.cluster.end_beacon(rig.beacon_of(host), Death::silent);
  host.kill(Death::silent);
  rig.until([&] { return !rig.is_up(host); });
  CHECK_NE(rig.findings().find("HOST-DOWN: host 3007 (one) is down, with disk attached"),
           std::string::npos);
  host.start();
  rig.until([&] { return host.device != nullptr; });
  CHECK_EQ(rig.map().attachment(volume, host.id)->generation, generation);
  CHECK_EQ(rig.findings().find("HOST-DOWN"), std::string::npos);
  host.start_machine(volume);
  host.goes_on();
  rig.verify(host, volume);
}

TEST_CASE(
    "a successor is not taken for a copy while the beacon of its predecessor comes and goes") {
  HostRig rig(10);
  const HostRig::Ticket ticket = rig.add("one");
  Hypervisor& host = rig.join(ticket);
  rig.run_machine(host);
  Cluster::Node& node = rig.beacon_of(host);
  rig.cluster.end_beacon(node, Death::silent);
  host.kill(Death::silent);
  const Hypervisor& successor = rig.start(ticket);  // with another address
  rig.cluster.world.run_for(9s);
  rig.cluster.start_beacon(node);
  rig.until([&] { return successor.device != nullptr; });
}

TEST_CASE("a beacon that a host has left in silence does not claim it again") {
  HostRig rig(11);
  const Hypervisor& host = rig.join(rig.add("one"));
  const Cluster::Node& left = rig.beacon_of(host);
  rig.cluster.world.net().set_link(left.ip, host.process.ip(), false);
  rig.cluster.world.net().set_link(host.process.ip(), left.ip, false);
  rig.until([&] { return rig.beacon_of(host).id != left.id; });
  const io::Instant end = rig.cluster.world.now() + io::Duration(limits::host_silent_after);
  rig.until([&] { return rig.beacon_of(host).id == left.id || rig.cluster.world.now() >= end; });
  CHECK_NE(rig.beacon_of(host).id, left.id);
  CHECK(rig.is_up(host));
}

// A full disk would have the trash of all tenants emptied.
TEST_CASE("what a host says about disks does not reach the management service") {
  HostRig rig(12);
  const HostRig::Ticket ticket = rig.add("one");
  member::Options options;
  options.key = {.is_missing = true, .node_keys = ticket.keys};
  options.self = {rig.map().cluster.id, 1, map::service_of_host(ticket.host), 1};
  options.beacons = rig.cluster.standalone_options(1).beacons;
  const auto liar = member::Member::start(rig.cluster.world.add_host("liar", "10.0.1.9").host(),
                                          options, {{}, [] {
                                                      member::Report report;
                                                      report.disks.emplace_back().disk = 1;
                                                      report.news.lost.emplace_back();
                                                      report.news.requests.count = 5;
                                                      return report;
                                                    }});
  rig.cluster.world.run_for(3s);
  std::vector<member::ServiceReport> reports;
  rig.cluster.management.processes().front().service->member().reports(
      [&](Result<std::vector<member::ServiceReport>> all) { reports = std::move(all).value(); });
  rig.until([&] { return !reports.empty(); });
  const auto told =
      std::ranges::find(reports, options.self.service, &member::ServiceReport::service);
  REQUIRE(told != reports.end());
  CHECK_EQ(told->report.news.requests.count, 5);
  CHECK(told->report.disks.empty());
  CHECK(told->report.news.lost.empty());
}

TEST_CASE("a copy of a host gets no volume, not even while the original restarts") {
  HostRig rig(4);
  const HostRig::Ticket ticket = rig.add("one");
  Hypervisor& host = rig.join(ticket);
  const VolumeId volume = rig.run_machine(host);
  const Hypervisor& copy =
      rig.start({ticket.host, std::make_shared<wire::MemoryKeyStore>(*ticket.keys)});
  stays_up(rig, host, 22s);
  CHECK_NE(rig.findings().find("NODE-TWICE: host 3007 runs at 10.0.1.1 and at 10.0.1.2"),
           std::string::npos);
  for (const Cluster::Node& node : rig.cluster.nodes)  // the copy connects again
    rig.cluster.world.net().reset_connections(copy.process.ip(), node.ip);
  host.kill(Death::process);
  rig.cluster.world.run_for(2s);
  host.start();
  rig.until([&] { return host.device != nullptr; });
  CHECK_EQ(copy.member().map().index, 0);
  CHECK_FALSE(propose_as(rig, copy,
                         map::AttachmentGone{volume, host.id,
                                             rig.map().attachment(volume, host.id)->generation})
                  .ok());
  host.start_machine(volume);
  host.goes_on();
  rig.verify(host, volume);
}

TEST_CASE("a host sees and changes only what is its own") {
  HostRig rig(5);
  const HostRig::Ticket first = rig.add("one"), second = rig.add("two");
  const Hypervisor& other = rig.start(second);
  Hypervisor& host = rig.join(first);
  const VolumeId volume = rig.run_machine(host);
  const map::Map& part = other.member().map();
  CHECK(part.volumes.empty());
  CHECK(part.attachments.empty());
  CHECK(part.tokens.empty());
  CHECK_FALSE(part.node_keys.contains(host.id));
  CHECK_FALSE(part.services.contains(map::service_of_host(host.id)));
  CHECK_EQ(part.client_hosts.size(), 1);
  const std::string key = rig.map().node_keys.at(other.id).key;
  for (const map::Command& command : std::vector<map::Command>{
           map::Reassign{{{.volume = volume, .read_write = {other.id}}}, true},
           map::AttachmentGone{volume, host.id, rig.map().attachment(volume, host.id)->generation},
           map::AttachmentReady{volume, other.id, 1, "/dev/\033[2J"},
           map::EnrolKey{host.id, key, "", 1}, map::RemoveHost{host.id, true},
           map::HostDown{host.id, 1, 1}, map::NodeDown{1},
           map::ServiceDown{map::service_of_host(other.id), 1}}) {
    CAPTURE(map::name(command));
    const Result<uint64_t> outcome = propose_as(rig, other, command);
    REQUIRE_FALSE(outcome.ok());
    CHECK(outcome.error().code() == Code::not_authorised);
  }
  host.goes_on();
}

TEST_CASE("a host that was removed stays out, also when another host has its number") {
  HostRig rig(6);
  Hypervisor& removed = rig.join(rig.add("one"));
  const VolumeId volume = rig.run_machine(removed);
  CHECK_EQ(rig.post("SpHostRemove/one").error, "operationRefused");
  REQUIRE_EQ(rig.post("SpHostRemove/one", R"({"force":true})").text, "");
  CHECK_EQ(rig.map().attachment(volume, removed.id), nullptr);
  rig.cluster.world.run_for(1s);
  CHECK_FALSE(removed.member().connected());
  CHECK(removed.taken_away);

  Hypervisor& successor = rig.join(rig.add("two"));
  REQUIRE_EQ(successor.id, removed.id);
  REQUIRE_EQ(rig.reassign("disk", "rw", successor).text, "");
  successor.start_machine(volume);
  successor.goes_on();
  CHECK_FALSE(removed.member().connected());
  CHECK(removed.device == nullptr);
  rig.verify(successor, volume);
}

TEST_CASE("the keys of a host and of all nodes rotate under load, and a ticket works once") {
  HostRig rig(7);
  const HostRig::Ticket ticket = rig.add("one");
  const auto used = std::make_shared<wire::MemoryKeyStore>(*ticket.keys);
  Hypervisor& host = rig.join(ticket);
  const VolumeId volume = rig.run_machine(host);
  const std::string before = rig.map().node_keys.at(host.id).key;
  for (const char* path :
       {"SpHostRotateKey/one", "SpNodeRotateKey/1", "SpNodeRotateKey/2", "SpNodeRotateKey/3"})
    REQUIRE_EQ(rig.post(path).text, "");
  stays_up(rig, host, 7s);
  CHECK(rig.has_own_key(host));
  CHECK_NE(rig.map().node_keys.at(host.id).key, before);
  CHECK(ticket.keys->list.nodes == wire::TrustList::of(rig.map()).nodes);
  rig.verify(host, volume);

  host.kill(Death::process);
  const Hypervisor& thief = rig.start({ticket.host, used});
  rig.cluster.world.run_for(3s);
  CHECK_FALSE(rig.is_up(thief));
  const Hypervisor& installed = rig.join(rig.ticket("SpHostInvite/one", ""));
  rig.until([&] { return installed.device != nullptr; });
}

TEST_CASE("a host with two networks loses either of them, and keeps its beacon") {
  HostRig rig(8, 2);
  Hypervisor& host = rig.join(rig.add("one"));
  const VolumeId volume = rig.run_machine(host);
  const NodeId beacon = rig.beacon_of(host).id;
  for (const uint8_t network : {0, 1}) {
    rig.cluster.world.net().set_interface(host.process.ip(), network, {true, true});
    stays_up(rig, host, 6s);
    host.goes_on();
    CHECK_EQ(rig.beacon_of(host).id, beacon);
    rig.cluster.world.net().set_interface(host.process.ip(), network, {});
    stays_up(rig, host, 10s);
  }
  rig.verify(host, volume);
}

void break_something(HostRig& rig, io::Random& random, Hypervisor& host) {
  Cluster& cluster = rig.cluster;
  Cluster::Node& node = random.below(2) == 0 ? rig.beacon_of(host) : cluster.nodes[random.below(3)];
  const auto death = static_cast<Death>(random.below(3));
  const std::chrono::milliseconds time(random.below(8000));
  switch (random.below(6)) {
    case 0: return cluster.end_beacon(node, death);
    case 1: return cluster.end_server(node, death);
    case 2: return cluster.world.net().set_link(host.process.ip(), node.ip, false);
    case 3: return cluster.world.net().reset_connections(host.process.ip(), node.ip);
    case 4: return host.process.pause(time);
    default: host.kill(death); return host.start();
  }
}

TEST_CASE("a volume is forced from host to host under faults, and loses nothing") {
  const uint64_t first = count_asked("SP_TEST_FIRST_SEED", 1);
  for (uint64_t seed = first; seed < first + count_asked("SP_TEST_SEEDS", 2); ++seed) {
    CAPTURE(seed);
    HostRig rig(seed);
    io::SeededRandom random(seed);
    Hypervisor* from = &rig.start(rig.add("one"));
    Hypervisor* to = &rig.join(rig.add("two"));
    rig.cluster.world.set_buggify(true);
    const VolumeId volume = rig.run_machine(*from);
    for (int round = 0; round < 4; ++round, std::swap(from, to)) {
      break_something(rig, random, *from);
      rig.cluster.world.run_for(std::chrono::milliseconds(random.below(3000)));
      if (random.below(2) == 0) break_something(rig, random, *to);
      rig.cluster.world.at(std::chrono::milliseconds(random.below(12000)), [&rig] {
        rig.cluster.world.net().heal();
        for (Cluster::Node& node : rig.cluster.nodes) rig.cluster.start_node(node);
      });
      REQUIRE_EQ(rig.reassign("disk", "rw", *to, true).text, "");
      rig.until([&] { return to->device != nullptr && from->device == nullptr; });
      to->taken_away = false;
      to->start_machine(volume);
      to->goes_on();
      rig.until(
          [&] { return rig.is_up(*from) && rig.is_up(*to) && rig.cluster.unsettled().empty(); });
    }
    rig.verify(*from, volume);
  }
}

// How many turns the reactors of all hosts take while `work` runs.
uint64_t turns_of_hosts(const HostRig& rig, const std::function<void()>& work) {
  const auto sum = [&rig] {
    uint64_t turns = 0;
    for (const Hypervisor& host : rig.hosts) turns += host.process.events_run();
    return turns;
  };
  const uint64_t before = sum();
  work();
  return sum() - before;
}

TEST_CASE("many hosts use one cluster, hear nothing of other volumes, and survive a beacon") {
  const uint64_t count = count_asked("SP_TEST_HOSTS", 20);
  HostRig rig(9);
  std::vector<HostRig::Ticket> tickets;
  for (uint64_t i = 0; i < count; ++i) tickets.push_back(rig.add(fmt::format("host{}", i)));
  for (const HostRig::Ticket& ticket : tickets) rig.start(ticket);
  const auto all_up = [&] {
    return std::ranges::all_of(rig.hosts, [&](const auto& host) { return rig.is_up(host); });
  };
  rig.until([&] {
    return all_up() &&
           std::ranges::all_of(rig.hosts, [&](auto& host) { return rig.has_own_key(host); });
  });

  const io::Instant began = rig.cluster.world.now();
  constexpr uint64_t volumes = 100;
  const uint64_t busy = turns_of_hosts(rig, [&] {
    for (uint64_t i = 0; i < volumes; ++i) rig.create_volume(fmt::format("other{}", i));
  });
  const io::Duration time = rig.cluster.world.now() - began;
  const uint64_t idle = turns_of_hosts(rig, [&] { rig.cluster.world.run_for(time); });
  CHECK_LT(busy, idle + count * volumes / 4);

  // One volume for all, because the simulated disks are small.
  const VolumeId volume = rig.run_machine(rig.hosts.front());
  std::vector<NodeId> readers;
  for (size_t i = 1; i < rig.hosts.size(); ++i) readers.push_back(rig.hosts[i].id);
  REQUIRE_EQ(rig.post("VolumesReassignWait",
                      fmt::format(R"([{{"volume":"disk","ro":[{}]}}])", fmt::join(readers, ",")))
                 .text,
             "");
  const std::vector<uint64_t> blocks{0, 1200, 2400, 3600, 4800, 6000};
  for (Hypervisor& host : rig.hosts) host.content(volume, blocks);  // connects to the servers

  rig.cluster.end_beacon(*rig.cluster.leader(), Death::silent);
  const io::Instant end = rig.cluster.world.now() + io::Duration(limits::host_moves_within + 3s);
  rig.until([&] { return !all_up() || rig.cluster.world.now() >= end; });
  CHECK(all_up());
  rig.hosts.front().goes_on();
  rig.verify(rig.hosts.front(), volume);
  const auto expected = rig.hosts.front().content(volume, blocks);
  for (Hypervisor& host : rig.hosts) CHECK(host.content(volume, blocks) == expected);
  const Management::Answer requests = rig.call(Management::get("AllPeersActiveRequests"));
  CHECK_EQ(std::ranges::count_if(requests.data["requests"].elements(),
                                 [](const api::Value& peer) {
                                   const std::string id = peer["service"]["id"].text_or_empty();
                                   return peer["status"].text_or_empty() == "peerDone" &&
                                          id.size() == 4;
                                 }),
           count);
}

}  // namespace
}  // namespace sp::sim
