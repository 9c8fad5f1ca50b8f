#include "tools/bench/disk_story.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::bench {

namespace {

// A drive that has rested for longer may have emptied its cache.
constexpr uint64_t rest_ms_max = 2000;

}  // namespace

std::string_view name_of(DiskResult result) {
  constexpr std::string_view names[] = {"untested", "kept",    "unknown",
                                        "offline",  "damaged", "lost"};
  return names[static_cast<size_t>(result)];
}

void DiskStory::note(DiskResult result, std::string why) {
  if (result > result_) result_ = result, why_ = std::move(why);
}

void DiskStory::take(uint64_t changed_ms, const wire::DiskLog& log) {
  if (last_ && last_->uuid != log.uuid) {
    note(DiskResult::unknown, "was formatted again or replaced");
    confirmed_.clear();
  } else if (last_) {
    if (log.blocks_repaired > last_->blocks_repaired)
      note(DiskResult::damaged, "had damaged blocks, which other copies have repaired");
    if (log.opening != last_->opening) take_restart(log);
  }
  if (log.is_damaged) note(DiskResult::damaged, "has damaged blocks of the volume");
  if (confirmed_.empty() || confirmed_.back().first < log.durable_to)
    confirmed_.emplace_back(log.durable_to, changed_ms);
  last_ = log;
  has_stopped_at_work_ = false;
}

void DiskStory::fall_silent(uint64_t answered_ms) {
  has_stopped_at_work_ =
      confirmed_.size() > 1 && answered_ms <= confirmed_.back().second + rest_ms_max;
}

void DiskStory::take_restart(const wire::DiskLog& log) {
  const auto first_lost = std::ranges::find_if(
      confirmed_, [&](const auto& confirmed) { return confirmed.first > log.opened_at; });
  if (first_lost != confirmed_.end()) {
    const uint64_t lost_ms =
        std::max(confirmed_.back().second, first_lost->second) - first_lost->second;
    note(DiskResult::lost,
         lost_ms == 0
             ? "lost the last writes that it had confirmed"
             : fmt::format("lost at least {} ms of writes that it had confirmed", lost_ms));
  } else if (has_stopped_at_work_ && log.session == last_->session + 1) {
    note(DiskResult::kept, "has all writes that it had confirmed");
  } else if (has_stopped_at_work_) {
    note(DiskResult::unknown, "restarted more than once, or had to repair its log");
  }
  confirmed_.clear();
}

}  // namespace sp::bench
