// DiskJudge: whether a disk answers as one of its class should. Counts in, a verdict out; pure.
//
// Slow: in several windows in a row a tenth of its requests took longer than the limit of its
// class, or nine tenths longer than a lower one, though it got little done: a long queue alone is
// load. And it takes several times as long as the other disks of its class on this server: what
// slows all of them is not the disk. Silent: a request waits for longer than any drive of its class
// needs to mend a sector or to start turning.
#pragma once
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "cluster/wire/drive_state_messages.h"
#include "platform/io/counted_disk.h"

namespace sp::serve {

struct DiskLimits {
  io::Duration latency{};  // of nearly all requests
  io::Duration silence{};
  io::Duration healthy_each{};  // see DiskWindow::each; no healthy drive under load needs more
  io::Duration steady = io::Duration::max();  // the limit for a disk that is hardly ever quicker
};
// Solid state, or turning.
constexpr DiskLimits solid_limits{std::chrono::milliseconds(200), std::chrono::seconds(5),
                                  std::chrono::microseconds(1250), std::chrono::milliseconds(50)};
constexpr DiskLimits turning_limits{std::chrono::seconds(1), std::chrono::seconds(10),
                                    std::chrono::milliseconds(25), std::chrono::milliseconds(500)};

struct DiskWindow {
  uint64_t ended = 0;          // requests
  io::Duration nearly_all{};   // of them took no longer
  io::Duration each{};         // time of the disk for a small one, whatever waited beside it
  io::Duration nearly_none{};  // of them took less
};
DiskWindow window_between(const io::DiskCounts& before, const io::DiskCounts& after);

// No command of a working drive takes as long as its oldest one.
bool hangs(const io::DiskCounts& counts, const DiskLimits& limits, io::Instant now);

// The same measure over the last half second, for those who wait for the drive (copy_judge.h).
class DriveGauge {
 public:
  void sample(const io::DiskCounts& counts, io::Instant now);  // each limits::server_tick
  wire::DriveState state(const io::DiskCounts& counts, const DiskLimits& limits,
                         io::Instant now) const;

 private:
  struct Sample {
    io::Instant at;
    io::Duration busy{};
    uint64_t work = 0;
  };
  std::array<Sample, 10> samples_{};
  size_t oldest_ = 0;
};

class DiskJudge {
 public:
  static constexpr uint32_t slow_windows = 3;

  // After each window. `others`: those of the other disks of its class at the same time.
  void look(const DiskWindow& window, const std::vector<DiskWindow>& others,
            const DiskLimits& limits);
  bool is_slow() const { return slow_ >= slow_windows; }
  // Like is_slow(), whatever the other disks do. Taking the disk out may then cure nothing.
  bool is_over_limits() const { return over_limits_ >= slow_windows; }
  io::Duration latency() const { return latency_; }  // of the last window in which anything ended
  io::Duration limit() const { return limit_; }      // that this window has passed, if any
  void begin_anew() { slow_ = over_limits_ = 0; }

 private:
  uint32_t slow_ = 0, over_limits_ = 0;  // windows in a row
  io::Duration latency_{}, limit_{};
};

}  // namespace sp::serve
