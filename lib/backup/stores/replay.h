// Reads a stored snapshot back: its full copy, and then each increment. Nothing reaches the target
// before its checksum was compared. Damage counts only for the blocks that the snapshot still uses.
// Thread rule: one reactor. What is passed by reference outlives the tasks.
#pragma once
#include "backup/stores/chain_reader.h"

namespace sp::stores {

// What is being worked on, and how many of its bytes are done.
using Progress = std::function<void(const std::string& what, uint64_t done, uint64_t total)>;

Task<Result<std::string>> get_part(Index& index, std::string identity, PartName part,
                                   std::string early = {});
void expect_parts(ReadAhead& ahead, const Index& index, const StoredSnapshot& snapshot);

// One for each volume. Code::damaged names the point file that is missing.
Task<Result<std::vector<Chain>>> get_chains(Index& index, std::string id);

// This class itself drops the records, which verifies them.
class ReplayTarget {
 public:
  virtual ~ReplayTarget() = default;
  // Offsets rise within a part. A record can be shorter than its buffer.
  virtual Task<Status> write(const Record& /*record*/) { return Status(); }
  // All of this snapshot before `offset` was given to write().
  virtual Task<Status> reached(const StoredSnapshot& /*snapshot*/, uint64_t /*offset*/) {
    return Status();
  }
  // A part is damaged. With true the replay leaves it out. Otherwise it uses its intact records.
  virtual bool skips_part(const Error& /*error*/) { return false; }
  // That has cost these ranges. The replay ends, unless this returns success.
  virtual Status lost(const Extents& /*ranges*/, const Error& error) { return error; }
};

struct ReplayStart {
  size_t link = 0;      // in the chain
  uint64_t offset = 0;  // 0, or as given to reached()
};
// The target has the size of the last snapshot, and holds what lies before `start`.
// `shared`: one that expects the parts of several replays.
Task<Status> replay(io::Reactor& reactor, Index& index, Chain chain, ReplayStart start,
                    ReplayTarget& target, Progress progress, ReadAhead* shared = nullptr);

}  // namespace sp::stores
