#include "mgmt/system/puller.h"

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/system/departing.h"
#include "mgmt/system/machine.h"

namespace sp::api {

namespace {

constexpr auto pull_tick = std::chrono::seconds(5);
constexpr auto pull_after = std::chrono::minutes(10);
// Each machine takes a search through all volumes. The moves of people must not wait behind these.
constexpr size_t machines_per_tick = 4, pulled_departures_max = 8;

}  // namespace

Puller::Puller(std::shared_ptr<Core> core) : core_(std::move(core)), timer_(core_->host.reactor) {}

void Puller::map_changed() {
  if (!timer_.armed() && map().system_members.size() > 1) timer_.arm(pull_tick, [this] { tick(); });
}

bool Puller::is_due(const map::Attachment& row) const {
  const auto pull = pulls_.find(row.generation);
  return pull != pulls_.end() && core_->host.clock.now() - pull->second.since >= pull_after;
}

ClusterId Puller::destination_of(const map::Departure& machine) const {
  ClusterId to = 0;
  for (const VolumeId id : machine.volumes) {
    const auto volume = map().volumes.find(id);
    if (volume == map().volumes.end() || volume->second.tags.contains(std::string(stay_tag)))
      return 0;
    for (auto at = map().attachments.lower_bound({id, 0});
         at != map().attachments.end() && at->first.first == id; ++at) {
      const map::Attachment& row = at->second;
      if (row.rights != map::Rights::read_write) continue;
      const ClusterId home = map::system_client(map(), row.client).home;
      if (!is_due(row) || (to != 0 && to != home)) return 0;
      to = home;
    }
  }
  return to;
}

void Puller::tick() {
  map_changed();
  if (!core_->in_place() || !core_->options.usage) return pulls_.clear();
  const io::Instant now = core_->host.clock.now();
  std::map<uint32_t, Pull> pulling;
  for (const auto& [key, row] : map().attachments) {
    if (!row.pulls || row.leaves() || map::departure_of(map(), row.volume) != nullptr) continue;
    const auto known = pulls_.find(row.generation);
    pulling[row.generation] = known == pulls_.end() ? Pull{now, now} : known->second;
  }
  pulls_ = std::move(pulling);
  size_t machines = 0;
  for (const auto& [key, row] : map().attachments) {
    if (!is_due(row) || now < pulls_.at(row.generation).look_at) continue;
    if (!core_->active() || ++machines > machines_per_tick ||
        map().departures.size() >= pulled_departures_max)
      return;
    const auto machine = departure_for(map(), row.volume);
    const ClusterId to = machine.ok() ? destination_of(*machine) : 0;
    pulls_.at(row.generation).look_at = now + io::Duration(pull_after);
    if (to == 0) continue;
    core_->options.usage->ask(lifetime_.guard(
        [this, volume = row.volume, to](const Usage& usage) { pull(volume, to, usage); }));
  }
}

void Puller::pull(VolumeId volume, ClusterId to, const Usage& usage) {
  auto planned =
      plan_departure(*core_, {.volume = volume, .to = to, .is_for_cloud = true}, "", usage);
  if (!planned.ok()) return refused(volume, planned.error());
  const map::Departure row = planned->row;
  const auto bytes = std::make_shared<const BytesByTemplate>(planned->own_bytes);
  const auto checked = [this, volume, row, bytes](const Status& status) {
    if (!status.ok()) return refused(volume, status.error());
    if (!core_->active() || destination_of(row) != row.to) return;
    core_->member.command(
        map::BeginDeparture{row},
        lifetime_.guard([this, volume, id = row.id, bytes](const Result<uint64_t>& index) {
          if (!index.ok()) return refused(volume, index.error());
          core_->departures[id].bytes_left = *bytes;
        }));
  };
  confirm_departure(*core_, *planned, lifetime_.guard(checked));
}

void Puller::refused(VolumeId volume, const Error& why) {
  core_->host.log.info("a virtual machine cannot follow its host to another member",
                       {{"volume", global_id(map(), volume)}, {"why", why.message()}});
}

}  // namespace sp::api
