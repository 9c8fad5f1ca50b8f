#include "mgmt/planning/disk_state.h"

#include <algorithm>

#include "cluster/map/disk_rules.h"
#include "platform/base/assert.h"

namespace sp::mgmt {

namespace {

constexpr int64_t second_ms = 1000;

const char* disk_state_name(const map::DiskCare& care, const map::Disk& disk, bool serves) {
  if (care.trial == map::Trial::retired) return "retired";
  if (care.trial == map::Trial::out) return "testing";
  if (serves && care.drain == map::Drain::on) return "draining";
  if (serves) return "up";
  return disk.failure.empty() ? "down" : "failed";
}

}  // namespace

Filling filling_of(const member::DiskReport& report) {
  const auto percent = [](uint64_t used, uint64_t total) {
    return total == 0 ? 0 : used * 100 / total;
  };
  const uint64_t blocks = percent(report.blocks_used, report.blocks_total);
  const uint64_t objects = percent(report.objects_used, report.objects_total);
  return {std::max(blocks, objects), objects > blocks};
}

DiskStates::DiskStates(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                       int64_t now_ms)
    : map_(map), drives_(map, reports), now_ms_(now_ms) {
  for (const auto& service : reports) {
    for (const wire::DiskNews& news : service.report.news.disks) {
      // One that has moved is in the last report of its old server as well.
      const auto row = map.disks.find(news.disk);
      if (row != map.disks.end() && row->second.server == service.service) news_[news.disk] = &news;
    }
  }
}

const wire::DiskNews& DiskStates::news(DiskId disk) const {
  static const wire::DiskNews none;
  const auto found = news_.find(disk);
  return found == news_.end() ? none : *found->second;
}

const map::DiskCare& DiskStates::care(DiskId disk) const {
  static const map::DiskCare none;
  const auto found = map_.disk_care.find(disk);
  return found == map_.disk_care.end() ? none : found->second;
}

std::string_view DiskStates::drained(DiskId disk) const {
  switch (care(disk).drain) {
    case map::Drain::off: return "off";
    case map::Drain::on: return "on";
    case map::Drain::paused: return "paused";
  }
  SP_UNREACHABLE();
}

void DiskStates::put_scrubbing(Json& json, DiskId disk) const {
  const wire::DiskNews& news = this->news(disk);
  const map::DiskCare& care = this->care(disk);
  const auto since = [this](int64_t ms) -> uint64_t {
    return ms == 0
               ? 0
               : static_cast<uint64_t>(std::max<int64_t>(now_ms_ / second_ms - ms / second_ms, 0));
  };
  // One that is asked for while scrubbing is paused begins then, paused. Its number is that second.
  const int64_t begun_ms =
      std::max(news.scrub_begun_ms, care.scrub_paused ? int64_t{care.scrubs} * second_ms : 0);
  const uint64_t rate = news.scrub_bytes_per_second;
  const uint64_t left = news.scrub_bytes_all - std::min(news.scrub_bytes, news.scrub_bytes_all);
  json.put_boolean("scrubbingPaused", care.scrub_paused)
      .put_number("lastScrubCompleted", static_cast<uint64_t>(news.scrub_ended_ms / second_ms))
      .put_number("scrubbedBytes", news.scrub_bytes)
      .put_number("scrubbingBW", rate)
      .put_number("scrubbingFinishAfter", rate == 0 ? 0 : (left + rate - 1) / rate)
      .put_number("scrubbingPausedFor",
                  care.scrub_paused ? since(std::max(care.scrub_paused_ms, begun_ms)) : 0)
      .put_number("scrubbingStartedBefore", since(begun_ms));
}

void DiskStates::put_state(Json& json, DiskId disk) const {
  const wire::DiskNews& news = this->news(disk);
  const map::DiskCare& care = this->care(disk);
  const map::Disk& row = map_.disks.at(disk);
  json.put("state", disk_state_name(care, row, map_.disk_serves(disk)))
      .put("stateReason", map::with_safe_advice(map_, row.id, row.failure))
      .put_number("timesOut", care.times_out)
      .put_number("ioErrors", news.errors)
      .put_number("blocksRepaired", news.blocks_repaired)
      .put_number("blocksLost", news.blocks_lost)
      .put_number("latencyUs", news.latency_us)
      .put_number("runsPerMib", news.runs_per_mib)
      .put_boolean("packing", news.is_packing)
      .put("journal", news.journal.path)
      .put_number("journalBytes", news.journal.bytes)
      .put_number("journalUsedBytes", news.journal.bytes_used);
  drives_.put_drive(json, disk);
}

}  // namespace sp::mgmt
