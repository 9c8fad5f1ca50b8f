#include "storage/serve/copy_judge.h"

#include <algorithm>
#include <utility>

#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"
#include "platform/base/planted.h"

namespace sp::serve {

namespace {

constexpr io::Duration solid_blamed_from = std::chrono::milliseconds(50);
constexpr io::Duration turning_blamed_from = std::chrono::milliseconds(500);
constexpr int64_t blamed_factor = 8;
// A quick write shows that the disk kept up for this long, so rare pauses leave no debt.
constexpr io::Duration quick_write_covers = std::chrono::milliseconds(25);
constexpr io::Duration sick_debt = std::chrono::seconds(2), debt_max = 2 * sick_debt;
constexpr io::Duration in_debt_for_min = std::chrono::seconds(15);
constexpr size_t incidents_min = 4;  // stalls, or timeouts
constexpr io::Duration incident_remembered = std::chrono::minutes(2);
constexpr io::Duration same_timeout_within = std::chrono::seconds(3);
constexpr io::Duration drive_question_pause = std::chrono::milliseconds(200);
constexpr io::Duration own_hang_from = 3 * limits::server_tick;

io::Duration blamed_from(const map::Disk& disk) {
  return disk.solid_state ? solid_blamed_from : turning_blamed_from;
}

enum class Lag : uint8_t { none, shared, alone, unknown };

// A copy lags alone if it took many times as long as all others. One of those must be on a third
// node, so that a slow primary blames nobody, and must not be of a faster class, or nearer.
Lag lag_of(const map::Map& map, std::span<const DiskId> disks, std::span<const io::Duration> times,
           size_t index) {
  const auto is_known = [&map](DiskId disk) { return map.disks.contains(disk); };
  if (!std::ranges::all_of(disks, is_known)) return Lag::unknown;
  const map::Disk& accused = map.disks.at(disks[index]);
  if (times[index] < blamed_from(accused)) return Lag::none;
  Lag lag = Lag::unknown;
  for (size_t i = 0; i < disks.size(); ++i) {
    const map::Disk& other = map.disks.at(disks[i]);
    if (other.server.node == accused.server.node) continue;
    if (times[index] < times[i] * blamed_factor) return Lag::shared;
    const NodeId primary = map.disks.at(disks.front()).server.node;
    const bool is_nearer = map::are_far_apart(map, accused.server.node, primary) &&
                           map::are_far_apart(map, accused.server.node, other.server.node) &&
                           !SP_PLANTED_BUG(serve_judges_lag_across_rooms);
    if (other.server.node != primary && !is_nearer && (accused.solid_state || !other.solid_state))
      lag = Lag::alone;
  }
  return lag;
}

}  // namespace

std::vector<DiskId> CopyJudge::tick(io::Instant now) {
  if (now - std::exchange(ticked_, now) >= own_hang_from) awake_since_ = now;
  std::erase_if(progress_, [now](const auto& row) {
    return now - std::max(row.second.wanted, row.second.late_write) > working_patience;
  });
  std::vector<DiskId> to_ask;
  for (auto& [disk, progress] : progress_) {
    if (progress.wanted < progress.asked || now - progress.asked < drive_question_pause) continue;
    progress.asked = now;
    to_ask.push_back(disk);
  }
  return to_ask;
}

void CopyJudge::note_drive(DiskId disk, wire::DriveState state, io::Instant asked,
                           io::Instant now) {
  Progress& progress = progress_[disk];
  const bool loaded = state == wire::DriveState::loaded;
  progress.working = state == wire::DriveState::inactive ? long_ago : now;
  progress.loaded_answer_time = loaded ? now - asked : io::Duration::max();
  if (loaded) progress.loaded = now;
}

// If the question itself had to wait, then the cause is the server or the network.
bool CopyJudge::is_loaded(const map::Disk& disk, io::Instant now) const {
  const auto found = progress_.find(disk.id);
  return found != progress_.end() && now - found->second.loaded < working_patience &&
         found->second.loaded_answer_time < blamed_from(disk) &&
         !SP_PLANTED_BUG(serve_blames_loaded_disk);
}

void CopyJudge::note_write(const map::Map& map, std::span<const DiskId> disks,
                           std::span<const io::Duration> times, io::Instant ordered) {
  for (size_t i = 0; i < disks.size(); ++i) {
    if (times[i] < solid_blamed_from && !debts_.contains(disks[i])) continue;
    const io::Instant end = ordered + times[i];
    const Lag lag = lag_of(map, disks, times, i);
    if (times[i] >= ask_after) {
      Progress& progress = progress_[disks[i]];
      progress.late_write = std::max(progress.late_write, end);
      if (lag == Lag::shared) progress.loaded = std::max(progress.loaded, end);
    }
    if (lag == Lag::unknown || ordered < awake_since_ || end - ticked_ >= own_hang_from) continue;
    if (lag == Lag::alone) progress_[disks[i]].wanted = end;
    if (lag == Lag::alone && !is_loaded(map.disks.at(disks[i]), end))
      add_debt(disks[i], ordered, end);
    else
      reduce_debt(disks[i], std::min(ordered, end + -quick_write_covers), end);
  }
}

void CopyJudge::add_debt(DiskId disk, io::Instant from, io::Instant to) {
  Debt& debt = debts_.try_emplace(disk, Debt{.first = from}).first->second;
  if (to <= debt.blamed_to) return;
  if (from >= debt.stall_end) {
    ++debt.stalls;
    debt.stall_end = to;
  }
  debt.time = std::min(debt.time + (to - std::max(from, debt.blamed_to)), debt_max);
  debt.blamed_to = to;
}

void CopyJudge::reduce_debt(DiskId disk, io::Instant from, io::Instant to) {
  const auto found = debts_.find(disk);
  if (found == debts_.end() || to <= found->second.cleared_to) return;
  Debt& debt = found->second;
  debt.time -= to - std::max(from, debt.cleared_to);
  debt.cleared_to = to;
  if (debt.time <= io::Duration::zero() || SP_PLANTED_BUG(serve_quick_write_clears_debt))
    debts_.erase(found);
}

void CopyJudge::note_timeout(DiskId disk, io::Instant when) {
  std::vector<io::Instant>& times = timeouts_[disk];
  if (times.empty() || when - times.back() >= same_timeout_within) times.push_back(when);
}

void CopyJudge::note_server(const map::Map& map, ServiceId server, io::Instant now) {
  const auto row = map.services.find(server);
  if (row != map.services.end() && !row->second.up) {
    absences_.try_emplace(server, Absence{row->second.start_id, now});
    return;
  }
  const auto absence = absences_.extract(server);
  if (!absence || row == map.services.end() || row->second.start_id != absence.mapped().start_id)
    return;
  if (server == self_) timeouts_.clear();
  for (const auto& [id, disk] : map.disks)
    if (disk.server == server && disk.up) note_timeout(id, absence.mapped().since);
}

bool CopyJudge::is_overdue(DiskId disk, io::Instant since, io::Instant now) {
  const io::Duration waited = now - since;
  if (waited < ask_after) return false;
  Progress& progress = progress_[disk];
  progress.wanted = now;
  if (waited < limits::copy_timeout) return false;
  return now - std::max(progress.working, progress.late_write) >= limits::copy_timeout ||
         now - std::max(since, progress.loaded) >= working_patience || waited >= loaded_patience ||
         SP_PLANTED_BUG(serve_evicts_busy_copy);
}

void CopyJudge::forget_old(const map::Map& map, io::Instant now) {
  const bool is_self_sick = std::ranges::any_of(map.disk_care, [&](const auto& row) {
    return row.second.suspended && map.disks.at(row.first).server == self_;
  });
  // A disk that has been out gets a new chance. The complaints of a sick server are void.
  const auto is_void = [&](DiskId id) {
    const auto disk = map.disks.find(id);
    const auto care = map.disk_care.find(id);
    return disk == map.disks.end() || (is_self_sick && disk->second.server != self_) ||
           (care != map.disk_care.end() && care->second.trial != map::Trial::none);
  };
  std::erase_if(debts_, [&](const auto& row) {
    return is_void(row.first) || !map.disk_serves(row.first) ||
           now - row.second.blamed_to > incident_remembered;
  });
  for (auto& row : timeouts_)
    std::erase_if(row.second, [now](io::Instant time) { return now - time > incident_remembered; });
  std::erase_if(timeouts_,
                [&](const auto& row) { return row.second.empty() || is_void(row.first); });
}

std::map<DiskId, std::string_view> CopyJudge::sick_disks(const map::Map& map, io::Instant now) {
  std::map<DiskId, std::string_view> sick;
  if (debts_.empty() && timeouts_.empty()) return sick;
  forget_old(map, now);
  for (const auto& [disk, debt] : debts_)
    if (debt.time >= sick_debt && debt.stalls >= incidents_min &&
        debt.blamed_to - debt.first >= in_debt_for_min && !SP_PLANTED_BUG(serve_keeps_slow_copy))
      sick[disk] = "it answers far more slowly than the other copies";
  const auto has_many = [](const auto& row) { return row.second.size() >= incidents_min; };
  if (std::ranges::none_of(timeouts_, has_many) || SP_PLANTED_BUG(serve_keeps_flapping_disk))
    return sick;
  std::map<std::string, size_t> most;  // by fault set
  for (const auto& [disk, times] : timeouts_) {
    size_t& count = most[map::fault_set_of(map, disk)];
    count = std::max(count, times.size());
  }
  for (const auto& row : timeouts_) {
    const auto is_similar = [&row](const auto& set) { return 2 * set.second >= row.second.size(); };
    if (has_many(row) && std::ranges::count_if(most, is_similar) == 1)
      sick[row.first] = "it, its server or its node fails again and again";
  }
  return sick;
}

}  // namespace sp::serve
