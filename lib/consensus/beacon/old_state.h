// An agreed state below feature_level_least, as an earlier release has left it.
//
// Each beacon copies its log and its snapshot file before it takes part in anything. The first
// leader then raises the level to the floor, and admits nothing else before. No service gets such a
// map, so only the replay of commands and the rescue know the lower levels.
// Thread rule: one reactor.
#pragma once
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "cluster/map/command.h"
#include "cluster/map/map.h"
#include "consensus/raft/types.h"
#include "platform/base/versions.h"
#include "platform/io/host.h"

namespace sp::beacon {

// Of the copies, after the names of their files.
constexpr char old_state_suffix[] = ".before-raise";

// The empty map is below the floor, too.
inline bool is_for_services(const map::Map& map) {
  return map.cluster.feature_level >= feature_level_least;
}

// Whether `snapshot` and the log after it are of a cluster with nodes that stays below the floor.
bool is_old_state(const map::Map& snapshot, std::span<const raft::LogEntry> entries);

// The next command that brings an old state to the floor.
map::Command step_to_floor(const map::Map& map);
bool may_precede_floor(const map::Command& command);

// Works on the copies of `paths`, one after the other. Nobody may have these files open while they
// are copied. The copies are durable when `done` runs, which is in a later turn, and may destroy
// this object. Destroying it earlier cancels the work.
class OldStateCopies {
 public:
  enum class Work : bool {
    keep,  // each copy becomes equal to its file
    wipe,  // each copy that exists becomes all zeros
  };
  OldStateCopies(io::Host& host, Work work, std::vector<std::string> paths,
                 Callback<void(Status)> done);

 private:
  void next_file();
  Status open_files();
  void read_piece();
  void write_from(size_t at);
  io::DiskDone then(std::function<void()> next);
  void end(Status status);

  io::Host& host_;
  const Work work_;
  std::vector<std::string> paths_;  // the last one is being worked on
  Callback<void(Status)> done_;
  Status outcome_;
  Buffer wanted_, found_;  // of the piece at offset_
  uint64_t offset_ = 0;
  std::unique_ptr<io::Disk> file_, copy_;
  io::Timer turn_;  // a completion must not destroy its disk
};

}  // namespace sp::beacon
