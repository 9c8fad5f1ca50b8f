#include "sim/fault/target_faults.h"

namespace sp::sim {

namespace {

// Within the second that no host notices, about as long as the cluster waits, or longer than hosts.
io::Duration any_absence(io::Random& draws) {
  constexpr uint64_t bounds_ms[] = {1, 1000, 4000, 9000};
  const uint64_t kind = draws.below(3);
  return std::chrono::milliseconds(bounds_ms[kind] +
                                   draws.below(bounds_ms[kind + 1] - bounds_ms[kind]));
}

io::Duration up_to_ms(io::Random& draws, uint64_t ms) {
  return std::chrono::microseconds(1 + draws.below(ms * 1000));
}

}  // namespace

void TargetFaults::after(io::Duration time, std::function<void()> work) {
  cluster_.world.at(time, [alive = std::weak_ptr(alive_), work = std::move(work)] {
    if (!alive.expired()) work();
  });
}

void TargetFaults::start(const std::vector<Fault>& plan, io::Duration from, io::Duration until) {
  for (const Fault& fault : plan)
    if (fault.kind >= FaultKind::target && fault.at >= from && fault.at < until)
      after(fault.at - from, [this, fault] { one(fault); });
}

void TargetFaults::one(const Fault& fault) {
  io::SeededRandom draws(fault.seed);
  const VolumeId volume = exports_[draws.below(exports_.size())];
  Process* process = &services_.processes()[draws.below(services_.processes().size())];
  if (Process* const owner = services_.owner_of(volume); draws.below(4) != 0 && owner != nullptr)
    process = owner;
  cluster_.note("it is aimed at " + process->host->name());
  switch (fault.kind) {
    case FaultKind::target: return end(draws, *process);
    case FaultKind::still: return stand_still(draws, *process);
    case FaultKind::host_link: return break_link(draws, *process);
    case FaultKind::hand_over: return hand_over(draws, *process, volume);
    default: return cut_off(*process, any_absence(draws));
  }
}

// At times what it has sent to servers comes after its end.
void TargetFaults::end(io::Random& draws, Process& process) {
  const bool late = draws.below(3) == 0;
  if (late && process.host->alive()) process.host->hold_sends(up_to_ms(draws, 3000));
  after(up_to_ms(draws, late ? 600 : 1), [this, &process, away = any_absence(draws)] {
    services_.end(process, io::SimHost::Death::process);
    after(away, [this, &process] {
      // Else it comes with its node.
      if (cluster_.node(process.node).beacon.up) services_.start(process);
    });
  });
}

// At times with all of its node, as a virtual machine does.
void TargetFaults::stand_still(io::Random& draws, Process& process) {
  const io::Duration time = any_absence(draws);
  process.host->pause(time);
  if (draws.below(3) != 0) return;
  Cluster::Node& node = cluster_.node(process.node);
  node.beacon.host->pause(time);
  node.server->host->pause(time);
  services_.pause(node.id, time);
}

void TargetFaults::break_link(io::Random& draws, const Process& process) {
  io::SimNet& net = cluster_.world.net();
  const auto number = static_cast<uint32_t>(draws.below(TargetServices::hosts_count));
  const std::string &host = services_.host(number).ip(), &node = process.host->ip();
  const uint16_t port = TargetServices::port_of(process.protocol, draws.below(2) == 0 ? 0 : 1);
  const uint64_t how = draws.below(5);
  const auto set = [&net, &host, &node, port, how](bool up) {
    if (how == 0) net.set_port(host, node, port, up);
    if (how == 1 || how == 2) net.set_link(host, node, up);
    if (how == 2 || how == 3) net.set_link(node, host, up);
  };
  if (how < 4) {
    set(false);
    return after(any_absence(draws), [set] { set(true); });
  }
  // While the target waits for servers: what it has begun outlives the connection.
  const io::Duration late = up_to_ms(draws, 4000);
  for (const Cluster::Node& other : cluster_.nodes)
    if (other.server && other.ip != node) cluster_.world.net().clog(other.ip, node, late / 5);
  after(late / 6, [&net, &host, &node] { net.reset_connections(host, node); });
}

// Often the owner hears of it late, and so does the server beside it.
void TargetFaults::hand_over(io::Random& draws, Process& process, VolumeId volume) {
  switch (draws.below(5)) {
    case 0:
    case 1: cluster_.node(process.node).beacon.host->pause(up_to_ms(draws, 1500)); break;
    case 2: process.host->pause(up_to_ms(draws, 1500)); break;
    default: break;
  }
  services_.move(volume, 0);
}

void TargetFaults::cut_off(const Process& process, io::Duration time) {
  const auto set = [this, &ip = process.host->ip()](bool up) {
    for (const Cluster::Node& other : cluster_.nodes) {
      if (other.ip == ip) continue;
      cluster_.world.net().set_link(ip, other.ip, up);
      cluster_.world.net().set_link(other.ip, ip, up);
    }
  };
  set(false);
  after(time, [set] { set(true); });
}

}  // namespace sp::sim
