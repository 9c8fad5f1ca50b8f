#include "storage/upkeep/journal_guard.h"

#include <algorithm>
#include <utility>

#include "platform/base/units.h"
#include "storage/disk/journal_disk.h"

namespace sp::upkeep {

namespace {

using std::chrono::minutes;
using std::chrono::seconds;

constexpr DiskLimits journal_limits{.latency = disk::JournalDisk::flash_latency_max};
constexpr io::Duration journal_window = seconds(10);
// Fewer commands tell only how long an idle drive needs to wake up.
constexpr uint64_t journal_window_commands_min = 10;
// Leaving a journal holds up writes, and a test does not.
constexpr io::Duration left_pause = seconds(30), left_pause_max = minutes(60);
constexpr io::Duration journal_test_pause = seconds(2), journal_test_pause_max = minutes(5);
constexpr io::Duration journal_forgiven_after = minutes(60);  // in use

io::Duration doubled(io::Duration first, uint32_t times, io::Duration most) {
  return std::min(first * (int64_t{1} << std::min(times, 16U)), most);
}

void ignore_outcome(const Status&) {}  // the report of the server says what is wrong

}  // namespace

void JournalGuard::tick() {
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed || disk->journal == nullptr) continue;
    disk::JournalDisk& journal = *disk->journal;
    journal.check_invariants();
    if (journal.is_changing()) continue;
    if (journal.is_in_use() && journal.is_worth_resuming())
      journal.resume(ignore_outcome);
    else if (journal.is_in_use())
      judge(*disk, watches_[id]);
    else if (journal.is_worth_resuming())
      test_when_due(*disk, watches_[id]);
    else
      watches_.erase(id);
  }
}

// The other journals share the drive. So the flash is compared with its hard disk, without the
// time that a batch waits in the queue there.
void JournalGuard::judge(LocalDisk& disk, Watch& watch) {
  const io::Instant now = context_.now();
  if (watch.flash != disk.journal->flash_counts()) {
    watch.flash = disk.journal->flash_counts();
    watch.used_since = now;
    watch.judge = {};
    watch.tests = 0;
  } else if (now < watch.window_ends) {
    return;
  } else if (const DiskWindow flash = window_between(watch.flash_before, *watch.flash);
             flash.ended >= journal_window_commands_min) {
    DiskWindow drive = window_between(watch.drive_before, *disk.counts);
    drive.nearly_all = drive.each;
    watch.judge.look(flash, {drive}, journal_limits);
  }
  watch.flash_before = *watch.flash;
  watch.drive_before = *disk.counts;
  watch.window_ends = now + hasty(journal_window);
  if (now - watch.used_since >= hasty(journal_forgiven_after)) watch.times_left = 0;
  if (!watch.judge.is_slow()) return;
  const auto latency = std::chrono::duration_cast<std::chrono::milliseconds>(watch.judge.latency());
  const Error why(Code::timed_out, "its drive is slow: commands took " + format_duration(latency));
  context_.host.log.warning("the disk goes on without its journal",
                            {{"disk", disk.id}, {"why", why.message()}});
  disk.journal->leave(why, ignore_outcome);
}

void JournalGuard::test_when_due(LocalDisk& disk, Watch& watch) {
  const io::Instant now = context_.now();
  if (std::exchange(watch.flash, nullptr) != nullptr)
    watch.test_at = now + hasty(doubled(left_pause, watch.times_left++, left_pause_max));
  if (now < watch.test_at) return;
  watch.test_at = now + hasty(doubled(journal_test_pause, watch.tests++, journal_test_pause_max));
  disk.journal->resume(ignore_outcome);
}

}  // namespace sp::upkeep
