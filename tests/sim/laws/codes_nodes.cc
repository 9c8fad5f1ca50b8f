// How the findings about nodes, services and networks come and go.
#include "sim/laws/codes.h"

namespace sp::sim::laws {

namespace {

using namespace std::chrono_literals;

constexpr char some_volume[] = R"({"name":"v","template":"work","size":4194304})";

Status lose_nodes(Sighting& see, const std::vector<NodeId>& nodes) {
  for (const NodeId id : nodes) see.cluster.end_node(see.cluster.node(id), Cluster::Death::power);
  SP_CHECK(see.comes());
  for (const NodeId id : nodes) see.cluster.start_node(see.cluster.node(id));
  return {};
}

Status no_quorum(Sighting& see) { return lose_nodes(see, {2, 3}); }
Status node_down(Sighting& see) { return lose_nodes(see, {3}); }

Status node_stuck(Sighting& see) {
  see.cluster.world.disks().stall("/log3", 30s);
  SP_CHECK(see.post("KV/Create/something"));
  return see.comes();
}

Status single_point(Sighting& see) {
  SP_CHECK(see.post("SpNodeSetVoting/3", R"({"voting":false})"));
  SP_CHECK(see.comes());
  return see.post("SpNodeSetVoting/3", R"({"voting":true})");
}

void with_two_rooms(ClusterSetup& setup) {
  setup.management = setup.storage_nodes = 4;
  setup.rooms = setup.witness = true;
  setup.copies = 4;
}

Status room_down(Sighting& see) { return lose_nodes(see, {2, 4}); }

Status room_setup(Sighting& see) {
  SP_CHECK(see.post("SpNodeSetVoting/4", R"({"voting":false})"));
  SP_CHECK(see.comes());
  return see.post("SpNodeSetVoting/4", R"({"voting":true})");
}

Status node_twice(Sighting& see) {
  member::Options options;
  options.key = see.cluster.standalone_options(3).key;
  options.self = {see.cluster.cluster_id, 1, {ServiceKind::server, 3, 1}, 7};
  options.beacons = see.cluster.standalone_options(3).beacons;
  options.registration.id = options.self.service;
  options.registration.start_id = options.self.start_id;
  io::SimHost& host = see.cluster.world.add_host("copy", see.cluster.node(3).ip);
  const auto copy = member::Member::start(
      host.host(), std::move(options),
      {.map_changed = [](const auto&) {}, .make_report = [] { return member::Report(); }});
  const Status come = see.comes();
  host.kill(Cluster::Death::process);
  return come;
}

Status service_down(Sighting& see) {
  see.end_server(3);
  SP_CHECK(see.comes(3));
  see.start_server(3);
  return {};
}

Status client_down(Sighting& see) {
  SP_CHECK(see.post("VolumeCreate", some_volume));
  SP_CHECK(see.post("VolumesReassign", R"([{"volume":"v","rw":[4],"force":true}])"));
  SP_CHECK(see.comes());
  return see.post("VolumesReassign", R"([{"volume":"v","detach":"all","force":true}])");
}

Status clock_wrong(Sighting& see) {
  see.cluster.set_clock(see.cluster.node(3), 60'000);
  SP_CHECK(see.comes());
  see.cluster.set_clock(see.cluster.node(3), 0);
  return {};
}

Status maintenance(Sighting& see) {
  SP_CHECK(see.post("MaintenanceSet", R"({"nodeId":3,"duration":3600})"));
  SP_CHECK(see.comes());
  return see.post("MaintenanceComplete", R"({"nodeId":3})");
}

// No target service runs.
Status export_without_service(Sighting& see) {
  SP_CHECK(see.post("VolumeCreate", some_volume));
  SP_CHECK(see.post("SpTargetGroupAdd", R"({"name":"g","protocol":"nvmf"})"));
  SP_CHECK(see.post("SpTargetPortalAdd", R"({"group":"g","address":"10.0.0.99","node":1})"));
  SP_CHECK(see.post("SpTargetExport", R"({"volumes":["v"],"allHosts":true})"));
  SP_CHECK(see.comes());
  SP_CHECK(see.post("SpTargetUnexport", R"({"volumes":["v"],"allHosts":true})"));
  return see.post("SpTargetPortalDelete", R"({"address":"10.0.0.99"})");
}

// That of the server of node 3.
Status close_port_to(Sighting& see, const std::vector<NodeId>& nodes) {
  const auto set_port = [&](bool open) {
    for (const NodeId node : nodes)
      see.cluster.world.net().set_port(see.cluster.node(node).ip, see.cluster.node(3).ip,
                                       Cluster::server_port, open);
  };
  set_port(false);
  SP_CHECK(see.comes());
  set_port(true);
  return {};
}

Status network(Sighting& see) { return close_port_to(see, {4}); }
Status node_apart(Sighting& see) { return close_port_to(see, {1, 2, 4}); }

void with_two_networks(ClusterSetup& setup) { setup.networks = 2; }

void set_interface(Sighting& see, const io::SimInterfaceFault& fault) {
  see.cluster.world.net().set_interface(see.cluster.node(3).ip, 1, fault);
}

SimulatedCode bad_interface(const char* code, io::SimInterfaceFault fault) {
  const auto run = [fault](Sighting& see) -> Status {
    set_interface(see, fault);
    SP_CHECK(see.comes());
    set_interface(see, {});
    return {};
  };
  return {code, run, with_two_networks};
}

Status network_flaps(Sighting& see) {
  for (int outage = 0; outage < 4; ++outage) {
    set_interface(see, {.is_mute = true, .is_deaf = true});
    SP_CHECK(see.one.wait(5s));
    set_interface(see, {});
    SP_CHECK(see.one.wait(10s));
  }
  return see.comes();
}

Status network_setup(Sighting& see) {
  SP_CHECK(see.one.wait(5s));  // a network is drained only when another one is known to be good
  SP_CHECK(see.post("SpNetworkDrain", R"({"network":2})"));
  SP_CHECK(see.comes());
  return see.post("SpNetworkDrain", R"({"network":2,"end":true})");
}

}  // namespace

const std::vector<SimulatedCode> codes_of_nodes = {
    {"NO-QUORUM", no_quorum},
    {"NODE-DOWN", node_down},
    {"NODE-STUCK", node_stuck},
    {"SINGLE-POINT", single_point},
    {"ROOM-DOWN", room_down, with_two_rooms},
    {"ROOM-SETUP", room_setup, with_two_rooms},
    {"NODE-TWICE", node_twice},
    {"SERVICE-DOWN", service_down},
    {"CLIENT-DOWN", client_down},
    {"CLOCK-WRONG", clock_wrong},
    {"MAINTENANCE", maintenance},
    {"EXPORT-UNSERVED", export_without_service},
    {"PORTAL-DOWN", export_without_service},
};

const std::vector<SimulatedCode> codes_of_networks = {
    {"NETWORK", network, with_load},
    {"NODE-APART", node_apart, with_load},
    bad_interface("NETWORK-DOWN", {.is_mute = true, .is_deaf = true}),
    bad_interface("NETWORK-MTU", {.has_small_mtu = true}),
    bad_interface("NETWORK-LOSS", {.loss = 0.02}),
    bad_interface("NETWORK-SLOW", {.delay = 10ms}),
    bad_interface("NETWORK-DAMAGE", {.garbling = 0.1}),
    {"NETWORK-FLAPS", network_flaps, with_two_networks},
    {"NETWORK-SETUP", network_setup, with_two_networks},
};

}  // namespace sp::sim::laws
