#include "storage/serve/disk_guard.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/map/suspension.h"
#include "platform/base/probe.h"
#include "platform/base/units.h"
#include "storage/serve/device_test.h"

namespace sp::serve {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr io::Duration window = seconds(10);
constexpr io::Duration stood_still = seconds(1), stood_still_least = milliseconds(200);
constexpr io::Duration refused_pause = seconds(10);  // before the cluster is asked again
// Before a disk is tested that was out n times today already: n times this. It may be load after
// all, which has gone elsewhere now and would come back with it.
constexpr io::Duration out_pause = std::chrono::minutes(1);
constexpr io::Duration again_pause = seconds(30), again_pause_max = std::chrono::minutes(10);
constexpr io::Duration missed_pause = seconds(5);
constexpr io::Duration need_check_pause = milliseconds(500);  // it looks at all sets
constexpr uint32_t unread_max = 3;  // pages in a row, each at another place: no bad sector
constexpr uint32_t failed_max = 3;  // tests, then it is retired

std::string text(io::Duration time) {
  return format_duration(std::chrono::duration_cast<milliseconds>(time));
}

}  // namespace

DiskGuard::DiskGuard(Context& context, std::function<void(DiskId, Opened)> open_anew)
    : context_(context),
      open_anew_(std::move(open_anew)),
      ticked_(context.now()),
      window_ends_(context.now()),
      awake_since_(context.now()) {}

DiskLimits DiskGuard::limits_of(const LocalDisk& disk) const {
  const DiskLimits& limits = disk.row.solid_state ? solid_limits : turning_limits;
  return {
      .latency = hasty(limits.latency), .silence = hasty(limits.silence), .steady = limits.steady};
}

void DiskGuard::tick() {
  const io::Instant now = context_.now();
  if (now - std::exchange(ticked_, now) > std::max(hasty(stood_still), stood_still_least))
    awake_since_ = now;
  const map::Map& map = context_.map();
  if (map.index == 0) return;
  if (now >= window_ends_) windows_over();
  for (const auto& [id, disk] : context_.disks) {
    if (!disk->failed && disk->counts && context_.holds(id))
      watch_in_use(*disk);
    else if (const auto watch = watches_.find(id); watch != watches_.end())
      watch->second.verdict = {};
  }
  std::vector<DiskId> out;  // opening one anew changes the list of disks
  for (const auto& [id, care] : map.disk_care) {
    const auto row = map.disks.find(id);
    const bool ours = row != map.disks.end() && row->second.server == context_.self.service;
    if (ours && care.trial == map::Trial::out)
      out.push_back(id);
    else if (const auto watch = watches_.find(id); watch != watches_.end())
      watch->second.seen_out = false;
  }
  for (const DiskId id : out) care_for(map.disk_care.at(id));
}

// All at the same time, so that they can be compared; and a page of each is asked for.
void DiskGuard::windows_over() {
  const io::Instant now = context_.now();
  const bool awake = now - awake_since_ >= hasty(window);
  window_ends_ = now + hasty(window);
  struct Seen {
    LocalDisk* disk;
    Watch* watch;
    DiskWindow window;
  };
  std::vector<Seen> all;
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed || !disk->counts) continue;
    Watch& watch = watches_[id];
    if (watch.of.lock() == disk->counts) {
      all.push_back({disk.get(), &watch, window_between(watch.before, *disk->counts)});
    } else {
      watch.judge = {};
      watch.asking = false;
      watch.unread = 0;
    }
    // Those since it was opened, or since the last window.
    const uint64_t known = watch.of.lock() == disk->counts ? watch.before.errors : 0;
    if (disk->keeper && disk->counts->errors > known) {
      disk::DiskNotes notes = disk->keeper->notes();
      notes.errors += disk->counts->errors - known;
      disk->keeper->note(notes);
    }
    watch.of = disk->counts;
    watch.before = *disk->counts;
    ask(*disk);
  }
  if (!awake) return;
  for (const Seen& one : all) {
    std::vector<DiskWindow> others;
    for (const Seen& other : all)
      if (other.disk != one.disk && other.disk->row.solid_state == one.disk->row.solid_state)
        others.push_back(other.window);
    one.watch->judge.look(one.window, others, limits_of(*one.disk));
  }
}

void DiskGuard::ask(LocalDisk& disk) {
  Watch& watch = watches_[disk.id];
  if (watch.asking) return;
  watch.asking = true;
  io::Disk& device = disk.store->device();
  const Buffer page = Buffer::allocate(limits::block_bytes);
  const uint64_t at = context_.host.random.below(device.size_bytes() / page.size());
  device.read(at * page.size(), page.mutable_bytes(),
              [this, alive = alive_, page, id = disk.id](const Status& status) {
                if (!*alive) return;
                Watch& asked = watches_[id];
                asked.asking = false;
                asked.unread = status.ok() ? 0 : asked.unread + 1;
              });
}

io::Duration DiskGuard::silent_for(const LocalDisk& disk) const {
  if (!disk.counts || disk.counts->in_flight == 0) return {};
  return context_.now() - std::max(disk.counts->moved, awake_since_);
}

io::Duration DiskGuard::latency(const LocalDisk& disk) const {
  const auto watch = watches_.find(disk.id);
  const io::Duration seen =
      watch == watches_.end() ? io::Duration{} : watch->second.judge.latency();
  return std::max(seen, silent_for(disk));
}

wire::DiskVerdict DiskGuard::verdict(DiskId disk) const {
  const auto watch = watches_.find(disk);
  return watch == watches_.end() ? wire::DiskVerdict() : watch->second.verdict;
}

std::string DiskGuard::slow_text(const LocalDisk& disk) const {
  return "it is slow: nearly all of its requests take " +
         text(watches_.at(disk.id).judge.latency()) + ", and should take less than " +
         text(watches_.at(disk.id).judge.limit());
}

void DiskGuard::watch_in_use(LocalDisk& disk) {
  Watch& watch = watches_[disk.id];
  if (const io::Duration silent = silent_for(disk); silent >= limits_of(disk).silence)
    take_out(disk, "it has answered nothing for " + text(silent));
  else if (watch.unread >= unread_max)
    take_out(disk, "it fails reads at several places in a row");
  else if (watch.judge.is_slow())
    take_out(disk, slow_text(disk), true);
  else if (watch.judge.is_over_limits())
    watch.verdict = {slow_text(disk),
                     "the other disks of its server are slow too, so check their controller"};
  else
    watch.verdict = {};
}

void DiskGuard::take_out(LocalDisk& disk, const std::string& why, bool is_only_slow) {
  Watch& watch = watches_[disk.id];
  watch.verdict.fault = why;
  if (watch.commanding || context_.now() < watch.command_at) return;
  watch.commanding = true;
  map::TakeDiskOut command;
  // A slow copy is better than none. A suspension is refused for a disk that is needed, and ends
  // when it is.
  const map::Map& map = context_.map();
  command.suspend = is_only_slow && (map::why_not_suspended(map, disk.id).empty() ||
                                     !map::dependent_on(map, disk.id).empty());
  command.disk = disk.id;
  command.start_id = context_.self.start_id;
  command.why = why;
  command.now_ms = context_.time_ms();
  context_.member.command(
      command, [this, alive = alive_, id = disk.id](const Result<uint64_t>& result) {
        if (!*alive) return;
        Watch& watch = watches_[id];
        watch.commanding = false;
        watch.command_at = context_.now() + hasty(refused_pause);
        if (result.ok()) {
          SP_PROBE(serve_disk_taken_out);
          watch.judge.begin_anew();
          watch.unread = 0;
          return;
        }
        watch.verdict.why_kept = result.error().message();
        if (result.error().code() != Code::refused) return;
        SP_PROBE(serve_disk_is_needed);
        context_.host.log.warning("a disk works badly and stays in use",
                                  {{"disk", id}, {"why", result.error().message()}});
      });
}

void DiskGuard::care_for(const map::DiskCare& care) {
  Watch& watch = watches_[care.disk];
  const io::Instant now = context_.now();
  if (!std::exchange(watch.seen_out, true)) {
    context_.host.log.warning("a disk was taken out of use",
                              {{"disk", care.disk}, {"why", care.why}});
    watch.failed = 0;
    watch.tests = care.tests;
    watch.test_at = now + hasty(out_pause) * std::max<int64_t>(int64_t{care.times_out} - 1, 0);
    if (care.suspended) watch.test_at = now + hasty(map::suspension_time(care));
    watch.is_retested = false;
  }
  if (watch.tests != care.tests) {
    watch.tests = care.tests;
    watch.failed = 0;
    watch.test_at = now;
    watch.is_retested = true;
  }
  if (care.suspended) follow_suspension(care);
  if (watch.testing || watch.commanding || now < watch.command_at) return;
  if (now >= watch.test_at || (!care.suspended && is_missed(care.disk))) test(care.disk);
}

// A slow copy is better than none, so a disk that is needed returns without a test.
void DiskGuard::follow_suspension(const map::DiskCare& care) {
  Watch& watch = watches_[care.disk];
  const io::Instant now = context_.now();
  if (now >= context_.member.lease_until()) {
    if (!watch.is_retested) watch.test_at = std::max(watch.test_at, now + hasty(out_pause));
    return;
  }
  if (watch.commanding || watch.unneeded_at == context_.map().index ||
      now - watch.need_checked < need_check_pause)
    return;
  watch.need_checked = now;
  if (map::dependent_on(context_.map(), care.disk).empty())
    watch.unneeded_at = context_.map().index;
  else if (context_.disk(care.disk) != nullptr)
    bring_back(care.disk);
  else if (watch.failed == 0)
    watch.test_at = now;
}

// Some set does not take writes, and the disk has all that was decided in it.
bool DiskGuard::is_missed(DiskId disk) const {
  for (const auto& [id, set] : context_.map().sets) {
    if (std::find(set.base.begin(), set.base.end(), disk) == set.base.end()) continue;
    const auto group = context_.map().groups.find(id.group);
    const bool serves = !set.acting.empty() && context_.map().disk_serves(set.acting.front());
    if (!serves ||
        (group != context_.map().groups.end() && set.acting.size() < group->second.min_copies))
      return true;
  }
  return false;
}

void DiskGuard::test(DiskId id) {
  watches_[id].testing = true;
  LocalDisk* const disk = context_.disk(id);
  if (disk == nullptr || disk->store->failure())
    return open_anew_(id, [this, alive = alive_, id](const Status& status) {
      if (!*alive) return;
      if (!status.ok()) return tested(id, status);
      watches_[id].testing = false;  // the device comes next
      watches_[id].test_at = context_.now();
    });
  if (!disk->keeper) return tested(id, {});
  test_device(context_, *disk, limits_of(*disk), [this, alive = alive_, id](const Status& status) {
    if (*alive) tested(id, status);
  });
}

void DiskGuard::tested(DiskId id, const Status& status) {
  Watch& watch = watches_[id];
  watch.testing = false;
  const io::Instant now = context_.now();
  watch.command_at = now + hasty(missed_pause);
  if (context_.holds(id)) return;  // it was needed meanwhile
  if (status.ok()) return bring_back(id);
  const Error& error = status.error();
  if (error.code() == Code::transient) return;
  context_.host.log.warning("a disk has not passed its test",
                            {{"disk", id}, {"why", error.message()}});
  if (error.code() == Code::damaged) return retire(id, error.message());
  watch.test_at = now + hasty(std::min(again_pause * (int64_t{1} << std::min(watch.failed, 8u)),
                                       again_pause_max));
  // What was pulled out may be put back at any time.
  // What slows a suspended disk may be outside the drive, and may pass.
  const bool is_slow = error.code() == Code::timed_out;
  if (error.code() != Code::io && !is_slow) return;
  if (++watch.failed >= failed_max && !(is_slow && map::is_suspended(context_.map(), id)))
    retire(id, "it has failed " + std::to_string(watch.failed) + " tests: " + error.message());
}

void DiskGuard::bring_back(DiskId id) {
  Watch& watch = watches_[id];
  LocalDisk* const disk = context_.disk(id);
  if (disk == nullptr) return;
  watch.commanding = true;
  map::DiskReturned command;
  command.disk = disk->row;
  command.start_id = context_.self.start_id;
  context_.member.command(command, [this, alive = alive_, id](const Result<uint64_t>& result) {
    if (!*alive) return;
    watches_[id].commanding = false;
    if (!result.ok()) return;
    SP_PROBE(serve_disk_returned);
    context_.host.log.info("a disk is back in use", {{"disk", id}});
  });
}

void DiskGuard::retire(DiskId id, const std::string& why) {
  Watch& watch = watches_[id];
  watch.commanding = true;
  map::TakeDiskOut command;
  command.disk = id;
  command.start_id = context_.self.start_id;
  command.why = why;
  command.retire = true;
  command.now_ms = context_.time_ms();
  context_.host.log.error("a disk is to be retired", {{"disk", id}, {"why", why}});
  context_.member.command(command, [this, alive = alive_, id](const Result<uint64_t>& result) {
    if (!*alive) return;
    watches_[id].commanding = false;
    if (result.ok()) SP_PROBE(serve_disk_retired);
  });
}

}  // namespace sp::serve
