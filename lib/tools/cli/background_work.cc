#include "tools/cli/background_work.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <optional>
#include <thread>

#include "api/calls/disks.h"
#include "platform/base/limits.h"
#include "platform/base/reason.h"
#include "platform/base/units.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/progress.h"

namespace sp::cli {

namespace {

constexpr auto work_look_interval = std::chrono::seconds(1);
// A move that runs out of space is cancelled and started again, and is not listed in between.
constexpr int looks_without_move_max = 3;

// The line of progress; nothing when the work is complete.
using WorkLeft = Result<std::optional<std::string>>;

WorkLeft work_goes_on(std::string line) { return std::optional(std::move(line)); }
WorkLeft work_is_complete() { return std::optional<std::string>(); }

uint64_t amount_in(const api::Value& value) {
  return static_cast<uint64_t>(std::max<int64_t>(value.integer_or_zero(), 0));
}

std::string time_left_text(uint64_t seconds) {
  return seconds == 0 ? "" : ", about " + format_duration(std::chrono::seconds(seconds));
}

int follow_work(Remote& remote, const std::string& closing, const std::function<WorkLeft()>& look) {
  if (remote.dry_run) return exit_done;
  std::fflush(stdout);
  WorkLeft left = look();
  for (; left.ok() && left->has_value(); left = look()) {
    show_progress(**left);
    std::this_thread::sleep_for(work_look_interval);
  }
  clear_progress();
  if (!left.ok()) return remote.failed(left.error());
  if (remote.output.format != Format::json) fmt::print("{}\n", closing);
  return exit_done;
}

const api::Value* row_with(const api::Value& list, const char* member, const std::string& value) {
  for (const api::Value& row : list.elements())
    if (row[member].text_or_empty() == value) return &row;
  return nullptr;
}

Result<api::Value> described_volume(Remote& remote, const std::string& volume) {
  SP_TRY(const api::Value found, remote.get("Volume/" + api::path_part(volume)));
  if (found.elements().empty())
    return Error(Code::not_found, fmt::format("volume '{}' does not exist", volume));
  return found.elements().front();
}

// "7" of "007". The number was checked with the command line.
std::string disk_key(const std::string& disk) {
  return std::to_string(*parse_number(disk, limits::disks_max - 1));
}

bool disk_is_up(const api::Value& disk) { return disk["generationLeft"].integer_or_zero() == -1; }

using ScrubEnds = std::map<std::string, uint64_t>;  // by disk: when its last scrub ended

Result<ScrubEnds> last_scrub_ends(Remote& remote, const std::vector<std::string>& disks) {
  SP_TRY(const api::Value all, remote.get("DisksList"));
  ScrubEnds ends;
  for (const auto& [id, disk] : all.members())
    if (disks.empty() && disk_is_up(disk)) ends[id] = amount_in(disk["lastScrubCompleted"]);
  for (const std::string& named : disks) {
    const std::string id = disk_key(named);
    if (all[id].is_null()) return Error(Code::not_found, fmt::format("disk {} does not exist", id));
    if (!disk_is_up(all[id]))
      return Error(Code::refused, fmt::format("--wait: disk {} is not up: see sp-disk list", id));
    ends[id] = amount_in(all[id]["lastScrubCompleted"]);
  }
  return ends;
}

// The times are whole seconds. Once they are a second old, the end of a new scrub differs from
// them.
Result<ScrubEnds> aged_scrub_ends(Remote& remote, const std::vector<std::string>& disks) {
  SP_TRY(ScrubEnds ends, last_scrub_ends(remote, disks));
  for (int tries = 0; tries < 5; ++tries) {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    SP_TRY(ScrubEnds later, last_scrub_ends(remote, disks));
    if (later == ends) break;
    ends = std::move(later);
  }
  return ends;
}

Result<std::string> scrub_closing(Remote& remote, const std::vector<std::string>& named,
                                  const ScrubEnds& awaited) {
  SP_TRY(const api::Value all, remote.get("DisksList"));
  std::vector<std::string> skipped;
  for (const auto& [id, disk] : all.members())
    if (named.empty() && !awaited.contains(id)) skipped.push_back(id);
  if (skipped.empty()) return std::string("the scrub is complete");
  return fmt::format(
      "the scrub has ended, but skipped disks that were down: {}. Scrub them when they are up",
      fmt::join(skipped, ", "));
}

WorkLeft look_at_scrubs(Remote& remote, const ScrubEnds& before) {
  SP_TRY(const api::Value all, remote.get("DisksList"));
  uint64_t running = 0, down = 0, done_bytes = 0, total_bytes = 0, seconds = 0;
  std::vector<std::string> damaged;
  for (const auto& [id, ended] : before) {
    const api::Value& disk = all[id];
    if (disk.is_null()) return Error(Code::not_found, fmt::format("disk {} does not exist", id));
    const uint64_t size = amount_in(disk["objectsOnDiskSize"]);
    total_bytes += size;
    if (amount_in(disk["lastScrubCompleted"]) > ended) {
      done_bytes += size;
      if (amount_in(disk["blocksLost"]) > 0) damaged.push_back(id);
      continue;
    }
    if (disk["scrubbingPaused"].boolean_or_false())
      return Error(Code::failed,
                   fmt::format("the scrub of disk {0} is paused: run 'sp-scrub continue {0}'", id));
    ++running;
    if (!disk_is_up(disk)) ++down;
    done_bytes += std::min(size, amount_in(disk["scrubbedBytes"]));
    seconds = std::max(seconds, amount_in(disk["scrubbingFinishAfter"]));
  }
  if (running > 0)
    return work_goes_on(fmt::format(
        "disks left: {}{}, {}{}", running, down > 0 ? fmt::format(" ({} down)", down) : "",
        progress_text(done_bytes, total_bytes), time_left_text(seconds)));
  if (damaged.empty()) return work_is_complete();
  return Error(Code::damaged,
               fmt::format("the scrub could not repair all blocks of disk {}: see sp-status",
                           fmt::join(damaged, ", ")));
}

}  // namespace

std::shared_ptr<bool> add_wait_flag(Options& verb, const std::string& until) {
  auto wait = std::make_shared<bool>(false);
  verb.flag("--wait", *wait, fmt::format("Wait until {}. A terminal shows the progress.", until));
  return wait;
}

namespace {

WorkLeft move_goes_on(const api::Value& move) {
  const std::string waits = move["waitsFor"].text_or_empty();
  return work_goes_on(fmt::format("{}: {}{}", move["phase"].text_or_empty(),
                                  progress_text(amount_in(move["copied"]), amount_in(move["size"])),
                                  waits.empty() ? "" : ", waits for " + waits));
}

// The newest comes first.
Result<std::vector<VolumeId>> layers_of(Remote& remote, const std::string& name) {
  SP_TRY(const api::Value list, remote.get("SpLayers/" + api::path_part(name)));
  return api::decode<std::vector<VolumeId>>(list);
}

// The oldest layer that the move replaces; 0: none. A cancelled move leaves it in place, since
// layers are merged into older ones (cluster/map/merges.h).
Result<VolumeId> layer_to_replace(Remote& remote, const std::string& id, const MoveGoal& goal) {
  SP_TRY(std::vector<VolumeId> layers, layers_of(remote, "~" + id));
  if (!goal.shared.empty()) {
    SP_TRY(const std::vector<VolumeId> shared, layers_of(remote, goal.shared));
    for (const VolumeId layer : shared) std::erase(layers, layer);
  }
  return layers.empty() ? 0 : layers.back();
}

Status check_plan_not_cancelled(Remote& remote, const api::Value& plan) {
  std::map<GroupId, api::Value> groups;
  size_t cancelled = 0;
  for (const api::Value& item : plan.elements()) {
    SP_TRY(const auto move, api::decode<api::PlannedSet>(item));
    if (!groups.contains(move.group)) {
      SP_TRY(groups[move.group], remote.get(fmt::format("VagList/{}", move.group)));
    }
    const auto& targets = groups[move.group]["targetDiskSets"].elements();
    if (move.set >= targets.size()) continue;  // a column, whose move cannot be cancelled
    SP_TRY(const auto disks, api::decode<std::vector<DiskId>>(targets[move.set]));
    const auto was_to_leave = [&](DiskId disk) {
      return std::ranges::count(move.before, disk) > std::ranges::count(move.after, disk);
    };
    if (std::ranges::any_of(disks, was_to_leave)) ++cancelled;
  }
  if (cancelled == 0) return {};
  return Error(
      Code::failed,
      fmt::format("the moves of {} disk sets were cancelled: see 'sp-balance plan'", cancelled));
}

}  // namespace

int await_move(Remote& remote, const std::string& volume, MoveGoal goal,
               const std::function<int()>& start) {
  const auto before = described_volume(remote, volume);
  if (!before.ok()) return remote.failed(before.error());
  const std::string id = (*before)["globalId"].text_or_empty();  // the name may change
  if (goal.member == std::string_view("templateName") &&
      (*before)[goal.member].text_or_empty() == goal.value)
    return start();
  const auto old_layer = layer_to_replace(remote, id, goal);
  if (!old_layer.ok()) return remote.failed(old_layer.error());
  if (const int code = start(); code != exit_done) return code;
  int looks_without_move = 0;
  return follow_work(remote, fmt::format("volume {} is copied", volume), [&]() -> WorkLeft {
    SP_TRY(const api::Value moves, remote.get("SpVolumesMoving"));
    if (const api::Value* const move = row_with(moves, "globalId", id)) {
      looks_without_move = 0;
      return move_goes_on(*move);
    }
    SP_TRY(const api::Value now, described_volume(remote, "~" + id));
    SP_TRY(const std::vector<VolumeId> layers, layers_of(remote, "~" + id));
    if (now[goal.member].text_or_empty() == goal.value &&
        std::ranges::count(layers, *old_layer) == 0)
      return work_is_complete();
    if (++looks_without_move < looks_without_move_max) return work_goes_on("not moving");
    return Error(Code::failed,
                 fmt::format("the move of volume {0} was cancelled, or the volume was changed "
                             "after it: see 'sp-volume show {0}'",
                             volume));
  });
}

// The source is asked, so that no third member has to answer.
int await_move_to_member(Remote& remote, const std::string& volume, const std::string& member,
                         const std::function<int()>& start) {
  const auto before = described_volume(remote, volume);
  if (!before.ok()) return remote.failed(before.error());
  const std::string id = (*before)["globalId"].text_or_empty();
  if (const int code = start(); code != exit_done) return code;
  remote.set_member("~" + (*before)["clusterId"].text_or_empty());
  return follow_work(remote, fmt::format("volume {} has moved", volume), [&]() -> WorkLeft {
    SP_TRY(const api::Value moves, remote.get("SpVolumesMoving"));
    if (const api::Value* const move = row_with(moves, "globalId", id)) return move_goes_on(*move);
    SP_TRY(const api::Value now, remote.get("MultiCluster/Volume/~" + id));
    // After a cancellation, another move may have taken it to a third member.
    if (row_with(now, "clusterName", member) != nullptr ||
        row_with(now, "clusterId", member.substr(member.starts_with('~') ? 1 : 0)) != nullptr)
      return work_is_complete();
    return Error(Code::failed, fmt::format("the move of volume {} was cancelled", volume));
  });
}

int await_scrubs(Remote& remote, const std::vector<std::string>& disks,
                 const std::function<int()>& start) {
  const auto before = aged_scrub_ends(remote, disks);
  if (!before.ok()) return remote.failed(before.error());
  const auto closing = scrub_closing(remote, disks, *before);
  if (!closing.ok()) return remote.failed(closing.error());
  if (const int code = start(); code != exit_done) return code;
  return follow_work(remote, *closing, [&] { return look_at_scrubs(remote, *before); });
}

int await_drain(Remote& remote, const std::string& disk) {
  return follow_work(remote, fmt::format("disk {} is empty", disk), [&]() -> WorkLeft {
    SP_TRY(const api::Value drains, remote.get("SpDisksDraining"));
    const api::Value* const drain = row_with(drains, "id", disk_key(disk));
    // A disk that was down for a moment is empty at once, and its copies are made from the others.
    if (drain != nullptr && (*drain)["empty"].boolean_or_false())
      return (*drain)["rebuilding"].boolean_or_false()
                 ? work_goes_on("the disk is empty, and missing copies are being made")
                 : work_is_complete();
    if (drain == nullptr || (*drain)["softEject"].text_or_empty() != "on")
      return Error(Code::failed, fmt::format("the drain of disk {} was {}: see 'sp-disk drain'",
                                             disk, drain == nullptr ? "cancelled" : "paused"));
    if (amount_in((*drain)["setsWithoutPlace"]) != 0)
      return Error(
          Code::failed,
          fmt::format("the drain of disk {} has no other disk for {} disk sets: see 'sp-status'",
                      disk, amount_in((*drain)["setsWithoutPlace"])));
    if (const std::string why = (*drain)["waitsFor"].text_or_empty(); !why.empty())
      return work_goes_on(why);
    return work_goes_on(fmt::format(
        "left: {} disk sets, {} columns, {}{}", amount_in((*drain)["setsLeft"]),
        amount_in((*drain)["columnsLeft"]), format_size(amount_in((*drain)["bytesLeft"])),
        time_left_text(amount_in((*drain)["secondsLeft"]))));
  });
}

int await_balance(Remote& remote, const api::Value& plan) {
  return follow_work(remote, "nothing moves", [&]() -> WorkLeft {
    SP_TRY(const api::Value left, remote.get("SpBalanceStatus"));
    const uint64_t sets = amount_in(left["sets"]), columns = amount_in(left["columns"]);
    if (sets + columns == 0) {
      SP_CHECK(check_plan_not_cancelled(remote, plan));
      return work_is_complete();
    }
    return work_goes_on(fmt::format("left: {} disk sets, {} columns, {}{}", sets, columns,
                                    format_size(amount_in(left["bytes"])),
                                    time_left_text(amount_in(left["seconds"]))));
  });
}

}  // namespace sp::cli
