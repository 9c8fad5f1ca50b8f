// Permanently deletes what is in the trash (map/trash.h): each entry when its time is over, by the
// time of the whole cluster, and the oldest entries while their disks are as full as sp-status
// warns of. It spares negligible entries, and records each early deletion
// (mgmt/planning/trash_room.h).
#include <algorithm>
#include <tuple>
#include "api/fields.h"
#include "mgmt/jobs/purger.h"
#include "mgmt/planning/room.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/trash_room.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

using namespace std::chrono_literals;

constexpr auto disks_interval = 2s;
// Servers give back what a volume held within a moment, and what a snapshot did by and by.
constexpr auto room_interval = 6s;
constexpr auto slow_room_interval = 30s;
constexpr size_t going_max = 64;
constexpr size_t round_first = 8;

struct Emptying {
  std::set<VolumeId> going;
  std::map<VolumeId, EarlyDeletion> unrecorded;
  io::Instant room_next{INT64_MIN / 2};
  uint64_t used_before = 0;        // blocks, of all disks, at the last look
  size_t round_max = round_first;  // so many may go at once; more each time that it was not enough
};

bool has_trash(Core& core) {
  return !core.map().trash.empty() || !core.shared<Emptying>().unrecorded.empty();
}

// False: it was not proposed.
bool purge_trashed(Job& job, VolumeId volume, const char* why) {
  const map::Map& map = job.map();
  std::set<VolumeId>& going = job.core().shared<Emptying>().going;
  if (going.size() >= going_max ||
      !begin_purge(job, going, volume, map::PurgeVolumes{{{map::seen_of(map, volume)}, {}}}))
    return false;
  const std::string& name = map.trash.at(volume).name;
  job.core().host.log.info(
      "an entry of the trash is deleted permanently",
      {{"name", name.empty() ? "~" + global_id(map, volume) : name}, {"why", why}});
  return true;
}

// The map tells which deletions were agreed, and which are on record. So lost answers do no harm.
std::optional<map::Command> next_record(const map::Map& map, Emptying& state) {
  std::erase_if(state.unrecorded, [&map](const auto& one) {
    const bool is_restored = map.volumes.contains(one.first) && !map.trash.contains(one.first);
    return is_restored || pairs_of(map, emptied_bucket).contains(one.second.key);
  });
  std::vector<EarlyDeletion> gone;
  for (const auto& [id, deletion] : state.unrecorded)
    if (!map.volumes.contains(id) && gone.size() < going_max) gone.push_back(deletion);
  if (gone.empty()) return std::nullopt;
  if (!map.buckets.contains(emptied_bucket)) return map::CreateBucket{emptied_bucket};
  return record_early_deletions(map, gone);
}

Task<Status> purge_due_trash(Job& job) {
  Core& core = job.core();
  if (!core.active()) co_return {};
  for (const auto& [id, row] : core.map().trash)
    if (row.due_ms != 0 && row.due_ms <= core.member.time().due_ms)
      purge_trashed(job, id, "its time is over");
  if (const auto record = next_record(core.map(), core.shared<Emptying>()))
    SP_AWAIT_CHECK(core.propose(*record));
  co_return {};
}

// The oldest first, until what they free is enough. What several of them share is not counted: so
// there is a bound, which grows. `usage`: null when it is not known; then they go one by one.
void make_room(Job& job, Shortages excess, const Usage* usage) {
  const map::Map& map = job.map();
  Emptying& state = job.core().shared<Emptying>();
  std::vector<std::tuple<int64_t, VolumeId>> oldest;
  const std::set<VolumeId> spared = negligible_trash(map, excess, usage);
  for (const auto& [id, row] : map.trash)
    if (!spared.contains(id)) oldest.emplace_back(row.deleted_ms, id);
  std::sort(oldest.begin(), oldest.end());
  std::map<GroupId, std::map<DiskId, double>> shares;
  size_t left = usage == nullptr ? 1 : state.round_max;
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
    if (--left == 0 && usage != nullptr) state.round_max = std::min(state.round_max * 2, going_max);
    if (purge_trashed(job, id, "its space is needed"))
      state.unrecorded[id] = early_deletion_of(map, id, job.core().time_ms());
  }
}

Task<Status> purge_for_space(Job& job) {
  Core& core = job.core();
  Emptying& state = core.shared<Emptying>();
  SP_AWAIT_DONE(core.delay(1s));  // the first entry does not go at the moment of its deletion
  if (!core.active()) co_return {};
  SP_AWAIT(const Reports reports, core.reports());
  const Shortages excess = shortages_of(reports);
  const bool critical =
      std::ranges::any_of(excess, [](const auto& disk) { return disk.second.is_critical; });
  uint64_t used = 0;
  for (const auto& service : reports)
    for (const member::DiskReport& disk : service.report.disks) used += disk.blocks_used;
  const bool comes_back = used < std::exchange(state.used_before, used);
  if (excess.empty()) state.round_max = round_first;
  const io::Duration patience = comes_back && !critical ? slow_room_interval : 0s;
  if (excess.empty() || core.now() < state.room_next + patience) co_return {};
  state.room_next = core.now() + io::Duration(room_interval);
  SP_AWAIT_VALUE(const Usage usage, core.count_usage());
  make_room(job, excess, core.options.usage && usage.missing.empty() ? &usage : nullptr);
  co_return {};
}

}  // namespace

JobSpec trash_job() { return {.name = "trash", .run = purge_due_trash, .has_work = has_trash}; }

JobSpec trash_space_job() {
  return {.name = "trash-space",
          .run = purge_for_space,
          .interval = disks_interval,
          .has_work = has_trash};
}

}  // namespace sp::mgmt
