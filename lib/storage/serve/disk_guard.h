// DiskGuard: takes disks out of use that have failed, answer nothing or are slow, tests them, and
// has them back (map/disk_care.h).
//
// A disk that works is judged by what is asked of it anyway (serve/disk_judge.h), and by a page
// that is read now and then, so that one with nothing to do is noticed as well. The cluster refuses
// to do without a disk that a set needs to take writes: it goes on, is reported, and is asked about
// again. One that is out is tested while nobody waits for it: pages all over the device are read,
// and the copy of the agreed state is written. A store that has failed is opened anew before. Who
// fails the test again and again is retired; so is who is taken out again and again
// (state/apply_care.cc). A set that cannot take writes without it has it tested at once.
//
// It also ends the suspensions of its own disks (map/suspension.h).
//
// Time in which this process stood still says nothing of disks. Thread rule: the server's reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "storage/serve/context.h"
#include "storage/serve/disk_judge.h"

namespace sp::serve {

class DiskGuard {
 public:
  using Opened = std::function<void(const Status&)>;
  // `open_anew`: closes a disk that has failed, or is not there, and opens it again.
  // Code::transient when it cannot be closed yet; Code::damaged when what it holds is of no use any
  // more.
  DiskGuard(Context& context, std::function<void(DiskId, Opened)> open_anew);
  ~DiskGuard() { *alive_ = false; }

  void tick();  // each limits::server_tick
  // What nearly all of its requests took lately, or what the oldest one waits for by now.
  io::Duration latency(const LocalDisk& disk) const;
  wire::DiskVerdict verdict(DiskId disk) const;  // empty for a disk that works well, or is out

 private:
  struct Watch {
    std::weak_ptr<const io::DiskCounts> of;  // another one: the disk was opened anew
    io::DiskCounts before;                   // when the window began
    DiskJudge judge;
    bool asking = false;      // a page of it
    uint32_t unread = 0;      // such pages in a row that it has refused
    bool commanding = false;  // the cluster
    io::Instant command_at;
    wire::DiskVerdict verdict;
    // while it is out
    bool testing = false, seen_out = false;
    io::Instant test_at;
    uint32_t tests = 0;        // DiskCare::tests, when the last test began
    uint32_t failed = 0;       // tests, since it was taken out
    bool is_retested = false;  // by an administrator, since then
    uint64_t unneeded_at = 0;  // index of a map under which the suspended disk was not needed
    io::Instant need_checked{INT64_MIN / 2};
  };

  void windows_over();
  void watch_in_use(LocalDisk& disk);
  void ask(LocalDisk& disk);
  void take_out(LocalDisk& disk, const std::string& why, bool is_only_slow = false);
  std::string slow_text(const LocalDisk& disk) const;
  void care_for(const map::DiskCare& care);
  void follow_suspension(const map::DiskCare& care);
  bool is_missed(DiskId disk) const;
  void test(DiskId disk);
  void tested(DiskId disk, const Status& status);
  void bring_back(DiskId disk);
  void retire(DiskId disk, const std::string& why);
  io::Duration silent_for(const LocalDisk& disk) const;
  DiskLimits limits_of(const LocalDisk& disk) const;
  io::Duration hasty(io::Duration time) const { return time / context_.tuning.disk_haste; }

  Context& context_;
  std::function<void(DiskId, Opened)> open_anew_;
  std::map<DiskId, Watch> watches_;
  io::Instant ticked_, window_ends_;
  io::Instant awake_since_;  // this process has not stood still since
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace sp::serve
