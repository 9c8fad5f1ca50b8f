// DiskStory: whether one drive has kept its word, judged by the answers of its server. Pure.
//
// The other copies hide and repair what one drive loses, so the volume cannot show it. The log of
// the disk does: after a restart it must reach each position that the drive has confirmed.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/wire/log_messages.h"

namespace sp::bench {

// Ascending by weight: a disk has the highest result of all its restarts.
enum class DiskResult : uint8_t {
  untested,  // it has not stopped while it took writes
  kept,
  unknown,
  offline,
  damaged,
  lost,
};
std::string_view name_of(DiskResult result);

class DiskStory {
 public:
  void take(uint64_t changed_ms, const wire::DiskLog& log);
  void fall_silent(uint64_t answered_ms);
  void note(DiskResult result, std::string why);

  DiskResult result() const { return result_; }
  const std::string& why() const { return why_; }

 private:
  void take_restart(const wire::DiskLog& log);

  std::optional<wire::DiskLog> last_;
  std::vector<std::pair<uint64_t, uint64_t>> confirmed_;  // position and time, of this opening
  bool has_stopped_at_work_ = false;
  DiskResult result_ = DiskResult::untested;
  std::string why_ = "did not stop while it took writes";
};

}  // namespace sp::bench
