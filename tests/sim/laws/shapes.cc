#include "sim/laws/shapes.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/shape.h"

namespace sp::sim::laws {

namespace {

constexpr uint32_t elections_max = 40;

Status elect_by_chance(Case& one, NodeId wanted) {
  Cluster& cluster = one.cluster;
  for (uint32_t round = 0; round < elections_max; ++round) {
    SP_CHECK(one.await(
        "nobody leads", [&] { return cluster.leader() != nullptr; }, std::chrono::seconds(30)));
    Cluster::Node& leader = *cluster.leader();
    if (leader.id == wanted) return {};
    cluster.end_beacon(leader, Cluster::Death::process);
    cluster.start_beacon(leader);
    SP_CHECK(one.wait(std::chrono::seconds(2)));
  }
  return broken(fmt::format("node {} never leads", wanted));
}

// A witness campaigns last, so chance does not elect it.
Status elect(Case& one, NodeId wanted) {
  Cluster& cluster = one.cluster;
  if (!map::is_witness(*cluster.newest_map(), wanted)) return elect_by_chance(one, wanted);
  SP_CHECK(elect_by_chance(one, 1));
  SP_CHECK(leave_newest_entry_to_witness(one));
  SP_CHECK(one.await(
      "the witness does not lead", [&] { return cluster.leader() == &cluster.node(wanted); },
      std::chrono::seconds(5)));
  cluster.world.net().heal();
  cluster.start_beacon(cluster.node(1));
  return one.wait(std::chrono::seconds(2));
}

void put_client_on_node_1(ClusterSetup& setup) { setup.clients_on_storage = true; }

std::function<void(ClusterSetup&)> servers(uint32_t count) {
  return [count](ClusterSetup& setup) { setup.management = setup.storage_nodes = count; };
}

void two_servers_and_witness(ClusterSetup& setup) {
  servers(2)(setup);
  setup.witness = true;
  setup.copies = 2;
  setup.min_copies = 1;
}

// Nodes 1 and 3 are in the first room. The client is in the second one.
void two_rooms_and_witness(ClusterSetup& setup) {
  servers(4)(setup);
  setup.rooms = setup.witness = true;
  setup.copies = 4;
  setup.room_round_trip = std::chrono::milliseconds(2);
  setup.witness_round_trip = std::chrono::milliseconds(20);
}

// The node of the client has the second management service.
void one_server(ClusterSetup& setup) {
  setup.storage_nodes = 1;
  setup.management = 2;
  setup.disks_per_server = 3;
  setup.copies = 2;
  setup.min_copies = 1;
}

void add_journals(ClusterSetup& setup) {
  setup.hard_disks = 0b111;
  setup.journal_bytes = 2u << 20;
}

void allow_coding(ClusterSetup& setup) {
  servers(5)(setup);
  setup.work.reads = 1;  // what is written leaves its stripe
  setup.work.discards = 0;
  setup.tuning.serve.codes_what_saves_nothing = true;
  setup.tuning.serve.walk_rest_least = setup.tuning.serve.keeper_period = std::chrono::seconds(3);
}

Status code_volume(Case& one) {
  Cluster& cluster = one.cluster;
  Cluster::ClientProcess& client = cluster.clients.front();
  cluster.end_client(client, Cluster::Death::process);
  cluster.setup.work.reads = 0;
  cluster.start_client(client, client.volume, true);
  SP_CHECK(one.wait(std::chrono::seconds(10)));
  cluster.end_client(client, Cluster::Death::process);
  cluster.setup.work.reads = 1;
  cluster.start_client(client, client.volume, true);
  SP_CHECK(one.post("SpTemplateErasure/work", R"({"scheme":"2+2","afterMs":1000})"));
  return one.await(
      "nothing is coded",
      [&] {
        for (const auto& group : cluster.node(3).server->server->make_report().news.coding.groups) {
          if (group.blocks_coded != 0) return true;
        }
        return false;
      },
      std::chrono::minutes(2));
}

Status give_home(Case& one) {
  SP_CHECK(one.post("PlacementGroupUpdate/home", R"({"addDisks":[3]})"));
  SP_CHECK(one.post("VolumeTemplateUpdate/work", R"({"placeTail":"home"})"));
  return {};
}

}  // namespace

const std::vector<Shape>& shapes() {
  static const std::vector<Shape> all = {
      {.name = "client apart"},
      {.name = "client on another storage node", .change = put_client_on_node_1},
      {.name = "client on the sick node", .sick = 1, .change = put_client_on_node_1},
      {.name = "sick leader", .sick = 1, .leader = 1},
      {.name = "four nodes", .leader = 1, .change = servers(4)},
      {.name = "two rooms", .leader = 1, .change = two_rooms_and_witness},
      {.name = "two networks",
       .leader = 1,
       .change = [](ClusterSetup& setup) { setup.networks = 2; }},
      {.name = "journals", .leader = 1, .change = add_journals},
      {.name = "coding", .leader = 1, .change = allow_coding, .prepare = code_volume},
      {.name = "home", .leader = 1, .prepare = give_home},
      {.name = "one copy",
       .leader = 1,
       .change = [](ClusterSetup& setup) { setup.copies = setup.min_copies = 1; }},
      {.name = "one server down", .leader = 1, .down = 2},
      {.name = "two servers", .sick = 2, .leader = 3, .change = two_servers_and_witness},
      {.name = "one server", .sick = 1, .leader = 1, .change = one_server},
  };
  return all;
}

Status leave_newest_entry_to_witness(Case& one) {
  Cluster& cluster = one.cluster;
  for (const Cluster::Node& node : cluster.nodes) {
    if (node.server && node.id != 1)
      cluster.world.net().set_link(cluster.node(1).ip, node.ip, false);
  }
  const uint64_t index = cluster.newest_map()->index;
  cluster.management.ask(0, Management::post("PlacementGroupUpdate/spare", "{}"),
                         std::chrono::seconds(1), [](const Management::Answer&) {});
  if (!one.advance()([&] { return cluster.newest_map()->index > index; }, std::chrono::seconds(5)))
    return broken("the leader and the witness agree on nothing");
  cluster.end_beacon(cluster.node(1), Cluster::Death::silent);
  return {};
}

ClusterSetup Shape::setup() const {
  ClusterSetup made = plain_setup();
  if (change) change(made);
  return made;
}

Result<Health> Shape::form(Case& one) const {
  if (prepare) SP_CHECK(prepare(one));
  SP_CHECK(elect(one, leader));
  SP_CHECK(one.await(
      "the shape does not settle", [&] { return one.cluster.unsettled().empty(); },
      std::chrono::minutes(2)));
  if (down != 0) one.cluster.end_server(one.cluster.node(down), Cluster::Death::process);
  SP_CHECK(one.wait(std::chrono::seconds(3)));
  one.take_longest_wait();
  return one.health();
}

std::string new_warnings(const Health& before, const Health& now) {
  std::string text;
  for (const Finding& finding : now.findings) {
    const bool is_old = std::ranges::any_of(before.findings, [&](const Finding& old) {
      return old.code == finding.code && old.severity == finding.severity &&
             old.nodes == finding.nodes;
    });
    if (finding.severity != "note" && !is_old)
      text += fmt::format("{}{}: {}", text.empty() ? "" : "; ", finding.code, finding.text);
  }
  return text;
}

}  // namespace sp::sim::laws
