// Hosts that are no nodes: their numbers, their processes, and their end.
#include <fmt/format.h>

#include "platform/base/client_id.h"
#include "world.h"

namespace sp::state::test {
namespace {

constexpr NodeId top_host = map::host_number_last;

std::string key_of_host(uint32_t number) { return fmt::format("{:0128x}", number); }

map::AddHost add_host(uint32_t number, NodeId wanted = 0) {
  return {wanted, fmt::format("h{}", number), key_of_host(number), 1};
}

struct HostWorld : World {
  HostWorld() {
    done(map::RaiseFeatureLevel{map::level_of_client_hosts});
    done(create_volume("v"));
  }
  bool is_up(NodeId host) const { return map().services.at(map::service_of_host(host)).up; }
};

TEST_CASE("a host and a process of a node never have the same client number") {
  HostWorld world;
  const ServiceId process{ServiceKind::client, 2, 17};
  const ClientId number = client_of(process.node, process.instance);
  world.done(service_up(process, 7));
  world.refused(add_host(1, number), Code::exists, "choose another number");
  world.done(reassign(1, {number}));
  world.done(map::ServiceDown{process, 7});
  world.refused(add_host(1, number), Code::exists, "choose another number");
  CHECK(world.map().service_of(number) == process);

  const ServiceId other{ServiceKind::client, 3, 17};
  world.done(add_host(1, number + 1));
  CHECK(world.map().service_of(number + 1) == map::service_of_host(number + 1));
  world.refused(service_up(other, 8), Code::refused, "a host has its client number");
  world.done(map::RemoveHost{static_cast<NodeId>(number + 1), false});
  world.done(service_up(other, 8));
  world.refused(add_host(1, map::host_number_last + 1), Code::invalid, "1024 to 3007");
}

TEST_CASE("a host that is down keeps its volume, and does not keep the node of its number") {
  HostWorld world;
  const ClientId number = client_of(5, 20);
  world.done(put_node(5));
  world.done(add_host(1, number));
  world.done(reassign(1, {number}));
  world.refused(reassign(1, {3}), Code::refused, "attached read-write");
  world.done(map::RemoveNode{5});
  world.refused(map::RemoveHost{number, false}, Code::refused, "detach first");
  world.done(map::RemoveHost{number, true});
  CHECK(world.map().attachments.empty());
  CHECK(world.map().node_keys.empty());
}

TEST_CASE("one process at a time is a host, and only its present beacon declares it down") {
  HostWorld world;
  world.done(add_host(1));
  world.done(map::HostUp{top_host, 7, 1, "10.0.1.1", "v\033[2J", 1});
  CHECK_EQ(world.map().services.at(map::service_of_host(top_host)).version, "v?[2J");
  world.refused(map::HostUp{top_host, 8, 2, "", "", 1}, Code::stale, "another process");
  world.done(map::HostUp{top_host, 7, 2, "", "", 1});
  world.done(map::HostDown{top_host, 7, 1});
  world.done(map::HostDown{top_host, 6, 2});
  world.done(map::NodeDown{2});
  CHECK(world.is_up(top_host));
  world.done(map::HostDown{top_host, 7, 2});
  CHECK_FALSE(world.is_up(top_host));
  world.done(map::HostUp{top_host, 8, 1, "", "", 1});
}

TEST_CASE("a host gets neither a role nor a key without a ticket") {
  HostWorld world;
  world.done(add_host(1));
  world.refused(map::SetNodeRoles{top_host, map::node_role::server}, Code::invalid, "no roles");
  world.done(map::EndInvitation{top_host, key_of_host(1)});
  world.refused(map::EnrolKey{top_host, key_of_host(2), "", 1}, Code::refused, "needs a ticket");
  world.done(map::InviteNode{top_host, key_of_host(2), std::nullopt, 1});
  CHECK_EQ(world.map().node_keys.at(top_host).roles, 0);
  world.refused(add_host(2), Code::exists, "has this key already");
}

TEST_CASE("a cluster takes 1984 hosts, and its map still decodes") {
  HostWorld world;
  for (uint32_t i = 0; i < map::client_hosts_max; ++i) {
    world.done(add_host(i));
    world.done(map::HostUp{static_cast<NodeId>(top_host - i), 1, 1, "", "", 1});
  }
  world.refused(add_host(map::client_hosts_max), Code::no_space, "remove a host first");
  const auto decoded = map::decode_map(map::encode(world.map(), true));
  CHECK_EQ(decoded.value_or(map::Map()).client_hosts.size(), 1984);
}

}  // namespace
}  // namespace sp::state::test
