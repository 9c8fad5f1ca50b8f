// StateFiles: what a beacon keeps in its folder, looked at and made without a beacon, for the
// rescue of a cluster (rescue/rebuild/rebuild.h). Reading changes nothing.
//
// What is read are all entries of the log, whether a majority has them or not: one that was never
// agreed was never refused either. Thread rule: one reactor; `done` runs in a later turn.
#pragma once
#include <optional>
#include <string>

#include "cluster/map/map.h"
#include "consensus/beacon/raft_log.h"
#include "consensus/beacon/snapshot_file.h"
#include "platform/io/host.h"

namespace sp::beacon {

struct StatePaths {
  std::string log, snapshot;
};

struct StateFiles {
  RaftLogIdentity identity;
  raft::Index last_index = 0;
  raft::Term term = 0;        // newest that it knows of
  raft::Index lost_from = 0;  // entries from here on are lost; 0: none
  map::Map map;
};

// Code::not_found: there is no log; Code::refused: a beacon has it open; Code::damaged: the
// state cannot be made.
void read_state_files(io::Host& host, const StatePaths& paths,
                      Callback<void(Result<StateFiles>)> done);

struct FirstVoter {
  NodeId node = 0;
  raft::Term term = 1;
  uint64_t frames_bytes = RaftLogIdentity().frames_bytes;
  uint64_t snapshot_bytes = RaftLogIdentity().snapshot_bytes;
};
// Files that are not there yet: a log that begins behind `map`, with this node as the only voter,
// and the snapshot that it begins with. Durable when done.
void make_state_files(io::Host& host, const StatePaths& paths, const map::Map& map,
                      const FirstVoter& voter, Callback<void(Status)> done);

// From where on the log has to be applied to a state: the newest snapshot that stands where the log
// begins or after, and is whole. No bytes: from the empty state on.
struct Beginning {
  raft::Index index = 0;
  Bytes bytes;
};
Result<Beginning> beginning_of(const RaftLog::Opened& log,
                               const std::optional<SnapshotFile::Found>& own,
                               const std::string& log_path);

}  // namespace sp::beacon
