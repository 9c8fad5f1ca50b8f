// Ends temporary limits at their date, by the time of the cluster. It also ends them when it has
// seen them for their whole length, so that no step of the clocks makes them permanent.
#include "cluster/map/field_codec.h"
#include "mgmt/requests/job.h"
#include "platform/io/beat.h"

namespace sp::mgmt {

namespace {

struct RunningLimits {
  int64_t until_ms = 0;
  io::Instant latest_end;
};
using RunningLimitsByVolume = std::map<VolumeId, RunningLimits>;

void note_running_limits(Core& core, VolumeId id, RunningLimitsByVolume& running) {
  const auto row = core.map().volumes.find(id);
  if (row == core.map().volumes.end() || row->second.temporary.length_s == 0) {
    running.erase(id);
    return;
  }
  const map::TemporaryLimits& limits = row->second.temporary;
  if (const auto known = running.find(id);
      known == running.end() || known->second.until_ms != limits.until_ms)
    running[id] = {limits.until_ms, core.now() + std::chrono::seconds(limits.length_s)};
}

// No changes: the whole map is new.
void follow_running_limits(Core& core, const std::vector<map::Change>& changes,
                           RunningLimitsByVolume& running) {
  for (const map::Change& change : changes)
    if (change.table == map::Table::volume)
      note_running_limits(core, *map::decode_value<VolumeId>(change.key), running);
  if (!changes.empty()) return;
  std::erase_if(running, [&](const auto& one) { return !core.map().volumes.contains(one.first); });
  for (const auto& [id, row] : core.map().volumes) note_running_limits(core, id, running);
}

Task<Status> end_temporary_limits(Job& job) {
  Core& core = job.core();
  RunningLimitsByVolume running;
  const auto following = core.follow([&](const std::vector<map::Change>& changes) {
    follow_running_limits(core, changes, running);
  });
  follow_running_limits(core, {}, running);
  while (true) {
    SP_AWAIT_DONE(core.delay(io::until_beat(core.host.clock, std::chrono::seconds(1))));
    std::vector<map::EndTemporaryLimits> due;
    for (const auto& [id, limits] : running)
      if (limits.until_ms <= core.member.time().due_ms || limits.latest_end <= core.now())
        due.push_back({id, limits.until_ms});
    for (const map::EndTemporaryLimits& end : due)
      if (core.active()) SP_AWAIT_DONE(job.propose_or_report(end));
  }
}

}  // namespace

JobSpec temporary_limits_job() { return {"temporary-limits", end_temporary_limits}; }

}  // namespace sp::mgmt
