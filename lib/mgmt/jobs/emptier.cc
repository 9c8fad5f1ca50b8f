#include "mgmt/jobs/emptier.h"

#include <algorithm>
#include <tuple>

#include "api/fields.h"
#include "mgmt/core.h"
#include "mgmt/room.h"
#include "mgmt/settings.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

using namespace std::chrono_literals;

constexpr auto look_interval = 1s;
constexpr auto disks_interval = 3s;
// Servers give back what a volume held within a moment, and what a snapshot did by and by.
constexpr auto room_interval = 6s;
constexpr auto slow_room_interval = 30s;
constexpr size_t going_max = 64;
constexpr size_t round_first = 8;

}  // namespace

Emptier::Emptier(std::shared_ptr<Core> core)
    : core_(std::move(core)),
      timer_(core_->host.reactor),
      purger_(core_),
      round_max_(round_first) {}

void Emptier::map_changed() {
  if (timer_.armed() || core_->member.map().trash.empty()) return;
  timer_.arm(look_interval, [this] { look(); });
}

void Emptier::look() {
  if (core_->member.map().trash.empty() && unrecorded_.empty()) return;
  timer_.arm(look_interval, [this] { look(); });
  if (!core_->active()) return;
  record();
  drop_due();
  const io::Instant now = core_->host.clock.now();
  if (now < disks_next_) return;
  disks_next_ = now + io::Duration(disks_interval);
  ask_disks();
}

void Emptier::drop_due() {
  const int64_t now_ms = core_->member.time().due_ms;
  std::vector<VolumeId> due;
  for (const auto& [id, row] : core_->member.map().trash)
    if (row.due_ms != 0 && row.due_ms <= now_ms) due.push_back(id);
  for (const VolumeId id : due) remove(id, "its time is over");
}

void Emptier::ask_disks() {
  using Reports = Result<std::vector<member::ServiceReport>>;
  core_->member.reports([this, alive = std::weak_ptr<char>(alive_)](const Reports& reports) {
    if (alive.expired() || !reports.ok()) return;
    Shortages excess = shortages_of(*reports);
    const bool critical =
        std::ranges::any_of(excess, [](const auto& disk) { return disk.second.is_critical; });
    uint64_t used = 0;
    for (const auto& service : *reports)
      for (const member::DiskReport& disk : service.report.disks) used += disk.blocks_used;
    const bool comes_back = used < std::exchange(used_before_, used);
    const io::Instant now = core_->host.clock.now();
    if (excess.empty()) round_max_ = round_first;
    if (excess.empty() || now < room_next_) return;
    if (comes_back && !critical && now < room_next_ + io::Duration(slow_room_interval)) return;
    room_next_ = now + io::Duration(room_interval);
    if (core_->options.usage == nullptr) return make_room(std::move(excess), nullptr);
    core_->options.usage->ask([this, alive, excess](const Usage& usage) {
      if (!alive.expired()) make_room(excess, usage.missing.empty() ? &usage : nullptr);
    });
  });
}

// The oldest first, until what they free is enough. What several of them share is not counted: so
// there is a bound, which grows. `usage`: null when it is not known; then they go one by one.
void Emptier::make_room(Shortages excess, const Usage* usage) {
  const map::Map& map = core_->member.map();
  std::vector<std::tuple<int64_t, VolumeId>> oldest;
  const std::set<VolumeId> spared = negligible_trash(map, excess, usage);
  for (const auto& [id, row] : map.trash)
    if (!spared.contains(id)) oldest.emplace_back(row.deleted_ms, id);
  std::sort(oldest.begin(), oldest.end());
  std::map<GroupId, std::map<DiskId, double>> shares;
  size_t left = usage == nullptr ? 1 : round_max_;
  for (const auto& [deleted_ms, id] : oldest) {
    if (excess.empty() || left == 0) return;
    const GroupId group = map.volumes.at(id).group;
    const auto [of_group, is_new] = shares.try_emplace(group);
    if (is_new) of_group->second = disk_shares_of(map, group);
    bool helps = false;
    const double freed = usage == nullptr ? 0 : static_cast<double>(freed_without(*usage, id));
    for (const auto& [disk, share] : of_group->second) {
      const auto full = excess.find(disk);
      if (full == excess.end()) continue;
      helps = true;
      full->second.excess_bytes -= share * freed;
      if (full->second.excess_bytes <= 0) excess.erase(full);
    }
    if (!helps) continue;
    if (--left == 0 && usage != nullptr) round_max_ = std::min(round_max_ * 2, going_max);
    if (remove(id, "its room is needed"))
      unrecorded_[id] = early_deletion_of(map, id, core_->time_ms());
  }
}

// One that is refused, or whose outcome is not known, is looked at again.
bool Emptier::remove(VolumeId volume, const char* why) {
  if (going_.size() >= going_max || !going_.insert(volume).second) return false;
  const map::Map& map = core_->member.map();
  const std::string& name = map.trash.at(volume).name;
  core_->host.log.info(
      "what was deleted goes for good",
      {{"name", name.empty() ? "~" + global_id(map, volume) : name}, {"why", why}});
  purger_.propose(map::PurgeVolumes{{{map::seen_of(map, volume)}, {}}},
                  [this, volume, alive = std::weak_ptr<char>(alive_)] {
                    if (!alive.expired()) going_.erase(volume);
                  });
  return true;
}

// The map tells which deletions were agreed, and which are on record. So lost answers do no harm.
void Emptier::record() {
  if (is_recording_) return;
  const map::Map& map = core_->member.map();
  std::erase_if(unrecorded_, [&map](const auto& one) {
    const bool is_restored = map.volumes.contains(one.first) && !map.trash.contains(one.first);
    return is_restored || pairs_of(map, emptied_bucket).contains(one.second.key);
  });
  std::vector<EarlyDeletion> gone;
  for (const auto& [id, deletion] : unrecorded_)
    if (!map.volumes.contains(id) && gone.size() < going_max) gone.push_back(deletion);
  if (gone.empty()) return;
  is_recording_ = true;
  purger_.propose(map.buckets.contains(emptied_bucket)
                      ? map::Command(record_early_deletions(map, gone))
                      : map::Command(map::CreateBucket{emptied_bucket}),
                  [this, alive = std::weak_ptr<char>(alive_)] {
                    if (!alive.expired()) is_recording_ = false;
                  });
}

}  // namespace sp::api
