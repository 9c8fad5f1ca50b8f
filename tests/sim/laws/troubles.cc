#include "sim/laws/troubles.h"

#include <fmt/format.h>

namespace sp::sim::laws {

namespace {

using Part = Trouble::Part;
using Kind = Trouble::Kind;
using Begin = Trouble::Begin;
// Turns a fault on or off.
using Switch = std::function<void(Cluster& cluster, const Shape& shape, bool on)>;
using PathOf = std::string (*)(Cluster& cluster, const Shape& shape);

constexpr auto sick_delay = std::chrono::milliseconds(100);
constexpr auto flap_phase = std::chrono::seconds(2);

Begin switched(const Switch& turn) {
  return [turn](Cluster& cluster, const Shape& shape, io::Duration time) {
    turn(cluster, shape, true);
    const std::function<void()> end = [turn, &cluster, &shape] { turn(cluster, shape, false); };
    cluster.world.at(time, end);
  };
}

// processes

void turn_server_off(Cluster& cluster, const Shape& shape, bool on) {
  Cluster::Node& node = cluster.node(shape.sick);
  on ? cluster.end_server(node, Cluster::Death::process) : cluster.start_server(node);
}

void turn_beacon_off(Cluster& cluster, const Shape& shape, bool on) {
  Cluster::Node& node = cluster.node(shape.sick);
  on ? cluster.end_beacon(node, Cluster::Death::process) : cluster.start_beacon(node);
}

void hang_server(Cluster& cluster, const Shape& shape, io::Duration time) {
  cluster.node(shape.sick).server->host->pause(time);
}

void hang_beacon(Cluster& cluster, const Shape& shape, io::Duration time) {
  cluster.node(shape.sick).beacon.host->pause(time);
}

void hang_management(Cluster& cluster, const Shape& shape, io::Duration time) {
  cluster.management.of_node(shape.sick)->host->pause(time);
}

// ports and links

enum class ClosedTo : uint8_t { all, servers, client };

Begin closed_port(uint16_t port, ClosedTo whom) {
  return switched([port, whom](Cluster& cluster, const Shape& shape, bool on) {
    for (const Cluster::Node& from : cluster.nodes) {
      const bool is_hit = whom == ClosedTo::all ||
                          (whom == ClosedTo::servers ? from.server.has_value()
                                                     : from.id == cluster.clients.front().node);
      if (is_hit && from.id != shape.sick)
        cluster.world.net().set_port(from.ip, cluster.node(shape.sick).ip, port, !on);
    }
  });
}

NodeId healthy_follower(const Shape& shape) {
  for (NodeId node = 1; node <= shape.setup().storage_nodes; ++node) {
    if (node != shape.sick && node != shape.leader) return node;
  }
  SP_UNREACHABLE();
}

NodeId healthy_leader(const Shape& shape) {
  return shape.leader != shape.sick ? shape.leader : healthy_follower(shape);
}

Trouble cut_link(const char* name, Trouble::FarEnd far_end, bool both_ways) {
  const Switch turn = [far_end, both_ways](Cluster& cluster, const Shape& shape, bool on) {
    const std::string& sick = cluster.node(shape.sick).ip;
    const std::string& far = cluster.node(far_end(shape)).ip;
    cluster.world.net().set_link(sick, far, !on);
    if (both_ways) cluster.world.net().set_link(far, sick, !on);
  };
  return {name, Part::link, Kind::broken, switched(turn), far_end};
}

Begin bad_interface(const io::SimInterfaceFault& fault) {
  return switched([fault](Cluster& cluster, const Shape& shape, bool on) {
    cluster.world.net().set_interface(cluster.node(shape.sick).ip, 0,
                                      on ? fault : io::SimInterfaceFault());
  });
}

void flap_server(Cluster& cluster, const Shape& shape, io::Duration time) {
  const std::function<void()> next = [&cluster, &shape] {
    hang_server(cluster, shape, flap_phase);
  };
  for (io::Duration at{}; at + flap_phase <= time; at += 2 * flap_phase) cluster.world.at(at, next);
}

void flap_interface(Cluster& cluster, const Shape& shape, io::Duration time) {
  const Begin cut = bad_interface({.is_mute = true, .is_deaf = true});
  const std::function<void()> next = [cut, &cluster, &shape] { cut(cluster, shape, flap_phase); };
  for (io::Duration at{}; at + flap_phase <= time; at += 2 * flap_phase) cluster.world.at(at, next);
}

// drives, journals and system disks

std::string drive_path(Cluster& cluster, const Shape& shape) {
  return cluster.node(shape.sick).server->paths.front();
}

std::string journal_path(Cluster& cluster, const Shape& shape) {
  const Cluster::Node& node = cluster.node(shape.sick);
  return cluster.journal_of(node, node.server->disks.front());
}

std::string system_path(Cluster&, const Shape& shape) { return fmt::format("/log{}", shape.sick); }

Begin hung_medium(PathOf path_of) {
  return [path_of](Cluster& cluster, const Shape& shape, io::Duration time) {
    cluster.world.disks().stall(path_of(cluster, shape), time);
  };
}

// Only a change of the map shows that the services of the sick node keep an old one.
void hang_system_disk_and_restart(Cluster& cluster, const Shape& shape, io::Duration time) {
  hung_medium(system_path)(cluster, shape, time);
  Cluster::Node& other = cluster.node(shape.sick == 2 ? 1 : 2);
  if (other.id == shape.down) return;
  cluster.end_server(other, Cluster::Death::process);
  cluster.start_server(other);
}

Begin dead_medium(PathOf path_of) {
  return [path_of](Cluster& cluster, const Shape& shape, io::Duration time) {
    const std::string path = path_of(cluster, shape);
    cluster.world.disks().set_dead(path, true);
    const std::function<void()> end = [&cluster, path] {
      cluster.world.disks().set_dead(path, false);
    };
    cluster.world.at(time, end);
  };
}

Begin bad_medium(PathOf path_of, void (*spoil)(io::SimDiskOptions& options)) {
  return [path_of, spoil](Cluster& cluster, const Shape& shape, io::Duration time) {
    const std::string path = path_of(cluster, shape);
    io::SimDiskOptions options = cluster.setup.world.disk;
    spoil(options);
    cluster.world.disks().set_options(path, options);
    const std::function<void()> end = [&cluster, path] {
      cluster.world.disks().set_options(path, cluster.setup.world.disk);
    };
    cluster.world.at(time, end);
  };
}

void slow_down(io::SimDiskOptions& options) { options.latency_base += sick_delay; }
void fail_reads(io::SimDiskOptions& options) { options.read_error = 1; }

}  // namespace

const std::vector<Trouble>& troubles() {
  constexpr uint16_t server = Cluster::server_port, beacon = Cluster::beacon_port;
  static const std::vector<Trouble> all = {
      {"hung server", Part::server, Kind::broken, hang_server},
      {"server hangs for a moment", Part::server, Kind::moment, hang_server},
      {"flapping server", Part::server, Kind::broken, flap_server},
      {"dead server", Part::server, Kind::broken, switched(turn_server_off)},
      {"hung beacon", Part::beacon, Kind::broken, hang_beacon},
      {"beacon hangs for a moment", Part::beacon, Kind::moment, hang_beacon},
      {"dead beacon", Part::beacon, Kind::broken, switched(turn_beacon_off)},
      {"hung management", Part::management, Kind::broken, hang_management},
      {"server's port closed to all", Part::link, Kind::broken, closed_port(server, ClosedTo::all)},
      {"server's port closed to servers", Part::link, Kind::broken,
       closed_port(server, ClosedTo::servers)},
      {"server's port closed to the client", Part::network, Kind::broken,
       closed_port(server, ClosedTo::client)},
      {"beacon's port closed", Part::link, Kind::broken, closed_port(beacon, ClosedTo::all)},
      cut_link("link to the leader cut", healthy_leader, true),
      cut_link("link to a follower cut", healthy_follower, true),
      cut_link("link cut one way", healthy_follower, false),
      {"deaf network", Part::network, Kind::broken, bad_interface({.is_deaf = true})},
      {"mute network", Part::network, Kind::broken, bad_interface({.is_mute = true})},
      {"network mute for a moment", Part::network, Kind::moment, bad_interface({.is_mute = true})},
      {"slow network", Part::network, Kind::slow, bad_interface({.delay = sick_delay})},
      {"lossy network", Part::network, Kind::slow, bad_interface({.loss = 0.2})},
      {"network loses few packets", Part::network, Kind::slow, bad_interface({.loss = 0.05})},
      {"tiny MTU", Part::network, Kind::broken, bad_interface({.payload_bytes_max = 960})},
      {"small MTU", Part::network, Kind::broken, bad_interface({.has_small_mtu = true})},
      {"flapping network", Part::network, Kind::broken, flap_interface},
      {"dead drive", Part::drive, Kind::for_good, dead_medium(drive_path)},
      {"hung drive", Part::drive, Kind::broken, hung_medium(drive_path)},
      {"drive hangs for a moment", Part::drive, Kind::moment, hung_medium(drive_path)},
      {"slow drive", Part::drive, Kind::slow, bad_medium(drive_path, slow_down)},
      {"drive fails reads", Part::drive, Kind::for_good, bad_medium(drive_path, fail_reads)},
      {"dead journal", Part::journal, Kind::broken, dead_medium(journal_path)},
      {"hung journal", Part::journal, Kind::broken, hung_medium(journal_path)},
      {"journal hangs for a moment", Part::journal, Kind::moment, hung_medium(journal_path)},
      {"slow journal", Part::journal, Kind::slow, bad_medium(journal_path, slow_down)},
      {"dead system disk", Part::system, Kind::broken, dead_medium(system_path)},
      {"hung system disk", Part::system, Kind::broken, hung_medium(system_path)},
      {"hung system disk, and a restart", Part::system, Kind::broken, hang_system_disk_and_restart},
      {"slow system disk", Part::system, Kind::slow, bad_medium(system_path, slow_down)},
  };
  return all;
}

bool Trouble::fits(const Shape& shape) const {
  if (part == Part::journal) return shape.setup().journal_bytes != 0;
  if (shape.is_one_server()) return part == Part::drive;
  // The client would be sick itself.
  return part != Part::network || !shape.has_client_on_sick_node();
}

}  // namespace sp::sim::laws
