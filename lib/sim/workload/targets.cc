#include "sim/workload/targets.h"

#include <algorithm>

#include "sim/fault/target_faults.h"
#include "sim/workload/shared_loads.h"

namespace sp::sim {

Targets::Targets(Cluster& cluster, const Knobs& knobs, const std::vector<Fault>& plan)
    : cluster_(cluster), knobs_(knobs), plan_(plan) {}

Targets::~Targets() = default;

std::vector<TargetHost*> Targets::connect(VolumeId volume, bool reserves) {
  const map::Protocol protocol = services_->owner_of(volume)->protocol;
  io::Random& random = cluster_.world.random();
  std::vector<TargetHost*> hosts;
  for (uint32_t number = 0; number < TargetServices::hosts_count - (reserves ? 0 : 1); ++number) {
    TargetHost::Options options{protocol, services_->paths(volume, number),
                                std::chrono::milliseconds(knobs_[Knob::host_timeout_ms])};
    // Each session of iSCSI registers by itself.
    if (reserves && protocol == map::Protocol::iscsi)
      options.paths = {options.paths[number % options.paths.size()]};
    for (HostPath::Options& path : options.paths) {
      path.digests = random.below(3) == 0;
      path.eager = random.below(3) != 0;
    }
    io::SimHost& machine = services_->host(number);
    users_.push_back({machine.name() + " on volume " + std::to_string(volume),
                      std::make_unique<TargetHost>(machine.host(), std::move(options))});
    hosts.push_back(users_.back().host.get());
  }
  return hosts;
}

// Few places, so that the disks have room beside all other work.
void Targets::add_stamps(VolumeId volume, TargetHost& host) {
  io::Random& random = cluster_.world.random();
  WorkloadOptions work = cluster_.setup.work;
  work.volume = volume;
  work.first = 1;
  work.block_bytes = random.below(2) == 0 ? target::sector_bytes : limits::block_bytes;
  work.blocks = std::min(work.blocks, 8u);
  work.length_max = std::min(work.length_max, 16u);
  work.stride = std::min<uint64_t>(work.stride, 509);
  work.wide = 0;
  work.think_mean = std::chrono::milliseconds(knobs_[Knob::host_ms]);
  works_.push_back(std::make_unique<Workload>(services_->host(0).host(), host, cluster_.history,
                                              cluster_.last_stamp, work));
}

std::string Targets::start() {
  TargetServices::Options options{{}, knobs_.number(Knob::paths), knobs_.number(Knob::networks)};
  for (const map::Protocol protocol : {map::Protocol::nvmf, map::Protocol::iscsi})
    if ((knobs_[Knob::targets] & static_cast<int>(protocol)) != 0)
      options.protocols.push_back(protocol);
  if (options.protocols.empty()) return "";
  services_ = std::make_unique<TargetServices>(cluster_, options);
  if (auto wrong = services_->set_up(); !wrong.empty()) return wrong;
  const std::chrono::milliseconds beat(knobs_[Knob::host_ms]);
  std::vector<VolumeId> exports;
  for (const map::Protocol protocol : options.protocols) {
    for (const bool reserves : {false, true}) {
      const auto volume = services_->add_export(
          protocol, std::string(name_of(protocol)) + (reserves ? "-fenced" : "-shared"));
      if (!volume.ok()) return volume.error().message();
      exports.push_back(*volume);
      const std::vector<TargetHost*> hosts = connect(*volume, reserves);
      if (reserves) {
        auto load = make_fencing_load(cluster_.world, hosts, beat);
        fencing_.push_back(load.get());
        works_.push_back(std::move(load));
      } else {
        works_.push_back(make_counter_load(cluster_.world, hosts, beat));
        add_stamps(*volume, *hosts.front());
      }
    }
  }
  faults_ = std::make_unique<TargetFaults>(cluster_, *services_, std::move(exports));
  const auto is_served = [](const User& user) { return user.host->size_bytes() != 0; };
  if (!cluster_.world.run_until([&] { return std::ranges::all_of(users_, is_served); },
                                std::chrono::seconds(30)))
    return "hosts find no path; " + check();
  for (const auto& work : works_) work->start();
  return "";
}

void Targets::start_faults(io::Duration from, io::Duration until) {
  if (faults_) faults_->start(plan_, from, until);
}

void Targets::heal() {
  if (faults_) faults_->stop();
}

void Targets::tend() {
  if (services_) services_->tend();
}

void Targets::keep_reservations(bool keep) {
  for (FencingLoad* const load : fencing_) load->keep_reservations(keep);
}

bool Targets::is_reserving() const {
  return std::ranges::any_of(fencing_, &FencingLoad::is_reserving);
}

void Targets::stop_work() {
  for (const auto& work : works_) work->stop();
}

bool Targets::idle() const { return std::ranges::all_of(works_, &Work::idle); }

uint64_t Targets::operations() const {
  uint64_t sum = 0;
  for (const auto& work : works_) sum += work->completed();
  return sum;
}

std::string Targets::check() {
  if (!services_) return "";
  for (const User& user : users_)
    if (!user.host->failure().empty())
      return "protocol: " + user.name + ": " + user.host->failure();
  for (const auto& work : works_)
    if (!work->failure().empty()) return std::string(work->checker()) + ": " + work->failure();
  return services_->check();
}

std::string Targets::unsettled() const { return services_ ? services_->unsettled() : ""; }

std::string Targets::leaks() const { return services_ ? services_->leaks() : ""; }

std::string Targets::waiting() const {
  std::string text;
  for (const User& user : users_)
    if (!user.host->idle()) text += "; " + user.name + ": " + user.host->waits_for();
  return text;
}

}  // namespace sp::sim
