#include "mgmt/jobs/purger.h"

#include "platform/io/buggify.h"

namespace sp::mgmt {

namespace {

constexpr uint32_t purge_late_ms_max = 3000;

// For the simulator: as when no beacon leads for a while.
Task<> propose_late(Job& job, map::Command command, uint32_t draw) {
  SP_AWAIT_DONE(job.core().delay(std::chrono::milliseconds(1 + draw / 2 % purge_late_ms_max)));
  SP_AWAIT_DONE(job.propose_or_report(std::move(command)));
}

}  // namespace

bool begin_purge(Job& job, std::set<VolumeId>& pending, VolumeId volume, map::Command command) {
  if (pending.contains(volume)) return false;
  Core& core = job.core();
  const uint32_t draw =
      command.is<map::PurgeVolumes>() ? SP_BUGGIFY(api_purges_late, core.host) : 0;
  const bool loses_answer = draw != 0 && draw % 2 == 0;
  if (!loses_answer) pending.insert(volume);
  core.tasks.add(draw == 0 ? job.propose_or_report(command) : propose_late(job, command, draw),
                 [&pending, volume, loses_answer](Nothing) {
                   if (!loses_answer) pending.erase(volume);
                 });
  return true;
}

}  // namespace sp::mgmt
