// Drills in which a node stays half dead. It may cost the others about what its death would.
#include <fmt/format.h>

#include "platform/base/units.h"
#include "sim/drill/drill.h"

namespace sp::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

// Goes on until the flag expires.
void flap(io::SimWorld& world, const std::string& ip, const std::weak_ptr<milliseconds>& phase,
          bool cuts) {
  if (phase.expired()) return;
  if (cuts)
    world.net().partition({ip});
  else
    world.net().heal();
  const std::function next = [&world, ip, phase, cuts] { flap(world, ip, phase, !cuts); };
  world.at(*phase.lock(), next);
}

}  // namespace

Result<io::Duration> Drill::timed_write() {
  SP_CHECK(caller_.wait(milliseconds(100)));
  const io::Instant begun = cluster_.world.now();
  SP_CHECK(write(nth_block(draws_.below(16))));
  return cluster_.world.now() - begun;
}

// Failures of other nodes during the random faults delay the verdict, for two minutes at most.
Status Drill::await_steady_writes(io::Duration time_max) {
  const io::Instant begun = cluster_.world.now();
  for (io::Instant steady = begun; cluster_.world.now() - steady < seconds(7);) {
    SP_TRY(const io::Duration time, timed_write());
    if (time <= time_max) continue;
    steady = cluster_.world.now();
    if (steady - begun > seconds(120))
      return Error(Code::timed_out,
                   "after two minutes a write still takes " + format_duration(time));
  }
  return {};
}

// Writes go on when another copy fails, so the sick one has to return.
Status Drill::need_sick_node(DiskId sick) {
  if (draws_.below(2) == 0) return {};
  end_server(disks_[1]);
  SP_CHECK(write(0));
  return await("the sick disk stays out", [&] { return map().disk_serves(sick); });
}

Status Drill::stuck_node() {
  SP_CHECK(create_volume(4, 8));
  const std::string log = fmt::format("/log{}", nodes_.at(disks_[0]));
  cluster_.world.disks().stall(log, seconds(12));
  const io::Instant until = cluster_.world.now() + seconds(12);
  SP_CHECK(caller_.wait(milliseconds(draws_.below(1000))));
  end_server(disks_[1]);
  start_servers();
  while (cluster_.world.now() < until) {
    SP_TRY(const io::Duration time, timed_write());
    if (time > seconds(7))
      return Error(Code::timed_out, "beside a stuck node a write takes " + format_duration(time));
  }
  return {};
}

Status Drill::slow_node() {
  SP_CHECK(create_volume(3, 4));
  const Cluster::Node& sick = node_of(disks_[0]);
  const bool by_network = draws_.below(2) == 0;
  const auto slow_down = [&](milliseconds delay) {
    io::SimDiskOptions options = cluster_.setup.world.disk;
    options.latency_base += by_network ? milliseconds(0) : delay;
    for (const std::string& path : sick.server->paths)
      cluster_.world.disks().set_options(path, options);
    for (const Cluster::Node& other : cluster_.nodes)
      if (by_network && &other != &sick)
        cluster_.world.net().set_extra_delay(sick.ip, other.ip, delay, {});
  };
  slow_down(milliseconds(100 + draws_.below(50)));
  SP_CHECK(await_steady_writes(milliseconds(90)));
  SP_CHECK(need_sick_node(disks_[0]));
  slow_down({});
  return {};
}

Status Drill::flapping_node() {
  SP_CHECK(create_volume(3, 4));
  auto phase = std::make_shared<milliseconds>(1600 + draws_.below(1000));
  flap(cluster_.world, node_of(disks_[0]).ip, phase, true);
  SP_CHECK(await_steady_writes(milliseconds(500)));
  phase.reset();
  cluster_.world.net().heal();
  return need_sick_node(disks_[0]);
}

}  // namespace sp::sim
