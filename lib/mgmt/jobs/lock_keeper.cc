// The job that runs the lock clock (map/lock.h). It also locks the young recovery points that have
// not got their lock when they were taken: their policy had none or a shorter one, or they have
// come from the trash or from another member.
#include "api/fields.h"
#include "backup/volumecare/point.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/lock.h"
#include "cluster/map/row_walk.h"
#include "mgmt/planning/lock_rules.h"
#include "mgmt/planning/machines.h"
#include "mgmt/requests/job.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr auto lock_clock_step = std::chrono::minutes(1);

uint64_t version_of_bucket(const map::Map& map, const char* name) {
  const auto bucket = map.buckets.find(name);
  return bucket == map.buckets.end() ? 0 : bucket->second.version;
}

// A received point counts from its arrival, because its sender chooses its time.
int64_t lock_start_s(const map::Volume& row) {
  if (!row.tags.contains(care::tag::copy)) return row.created_ms / 1000;
  const auto time_s = parse_number(tag_of(row, care::tag::time), INT64_MAX / 2);
  return time_s.ok() ? static_cast<int64_t>(*time_s) : 0;
}

// The time of day decides only how much longer a lock gets. Nothing: the lock stays as it is.
std::optional<map::Lock> longer_lock(const map::Map& map, const care::Config& config,
                                     const map::Volume& row, int64_t now_s) {
  const uint64_t minutes = lock_minutes_for(config, row.tags);
  const map::Lock before = map::lock_in(row.tags);
  if (minutes <= before.minutes) return std::nullopt;
  const auto age = static_cast<uint64_t>(std::max<int64_t>(now_s - lock_start_s(row), 0) / 60);
  if (age >= minutes) return std::nullopt;
  return map::Lock{std::max(before.end, map::Lock::from_now(map, minutes - age).end), minutes};
}

// A refusal must not stop the clock, because only the end of locks may free the agreed state.
Task<> lock_young_points(Job& job) {
  const map::Map& map = job.map();
  const auto config = care_config_of(care_text_of(map));
  if (!config.ok() || !has_locks(*config)) co_return;
  const auto lock_of = [&](VolumeId id) -> std::optional<map::Lock> {
    if (!map::is_snapshot(map, id) || !is_shown(map, id)) return std::nullopt;
    return longer_lock(map, *config, map.volumes.at(id), job.core().time_ms() / 1000);
  };
  std::vector<VolumeId> young;
  map::walk_rows(map, [&](const map::Volume& row, const map::Lineage& lineage) {
    if (lineage.frozen && longer_lock(map, *config, row, job.core().time_ms() / 1000))
      young.push_back(row.id);
  });
  for (const VolumeId id : young) {
    const std::optional<map::Lock> lock = lock_of(id);
    if (!lock || !job.core().active()) continue;
    map::UpdateVolume update{.volume = id};
    update.tags[map::lock_tag] = lock->text();
    SP_AWAIT_VALUE(const Result<uint64_t> index, job.core().propose(update));
    if (!index.ok() && index.error().code() != Code::not_found) co_return job.report(index.error());
  }
}

Task<Status> keep_locks(Job& job) {
  Core& core = job.core();
  SP_AWAIT_CHECK(core.create_bucket(map::lock_bucket));
  const io::Instant seen = core.now();
  map::SetBucket tick{map::lock_bucket, version_of_bucket(core.map(), map::lock_bucket), {}};
  tick.set[map::lock_clock_key] = std::to_string(map::lock_clock(core.map()) + 1);
  while (core.now() - seen < lock_clock_step) {
    const uint64_t policies = version_of_bucket(core.map(), care::config_bucket);
    SP_AWAIT_DONE(lock_young_points(job));
    const auto have_changed = [&core, policies] {
      return version_of_bucket(core.map(), care::config_bucket) != policies;
    };
    const io::Duration left = seen + lock_clock_step - core.now();
    SP_AWAIT_DONE(io::best_effort(core.until(have_changed, std::max(left, io::Duration(1)))));
  }
  SP_AWAIT_CHECK(core.propose(tick));
  co_return {};
}

// Of the policies that were seen last.
struct LocksInUse {
  std::string text;
  bool has_locks = false;
};

// Once it has begun, the clock goes on, because locks outlive their policies.
bool uses_locks(Core& core) {
  const map::Map& map = core.map();
  if (map.cluster.feature_level < map::level_of_locks) return false;
  if (map.buckets.contains(map::lock_bucket)) return true;
  LocksInUse& known = core.shared<LocksInUse>();
  if (std::string text = care_text_of(map); text != known.text) {
    const auto config = care_config_of(text);
    known = {std::move(text), config.ok() && has_locks(*config)};
  }
  return known.has_locks;
}

}  // namespace

JobSpec locks_job() {
  return {.name = "locks",
          .run = keep_locks,
          .interval = std::chrono::milliseconds(10),
          .has_work = uses_locks};
}

}  // namespace sp::mgmt
