// State: the agreed state of the cluster: a map::Map in memory, kept in SQLite so that an admin can
// read it with sqlite3(1).
//
// Commands are applied in log order by `apply`; the transaction that changes the tables also sets
// applied_index and the content hash. Equal index means equal content on every node: `content_hash`
// is the wrapping sum of row hashes, kept up per change and checked against the tables at open. The
// database is not fsynced, so after a loss of power it may be any mixture: a beacon never believes
// it, and makes it anew at each start from the Raft snapshot and log. A database that cannot be
// written changes nothing about the state; it gets what it missed by `catch_up`.
// Thread rule: one thread.
// SQLite is used in state/*.cc only.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/command.h"
#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::state {

struct Applied {
  Status status;                     // what the proposer is told
  std::vector<map::Change> changes;  // rows as they are now, in the order of table and key
};

class State {
 public:
  // path: the database file, ":memory:", or empty: no database, only the map in memory.
  // Code::damaged: rebuild it (`restore` on a fresh one).
  static Result<std::unique_ptr<State>> open(const std::string& path);
  // Removes a database that did not open cleanly and starts an empty one.
  static Result<std::unique_ptr<State>> create_empty(const std::string& path);
  virtual ~State() = default;

  // index must be applied_index() + 1, or more (no-ops and configuration entries of the log are not
  // given here).
  virtual Applied apply(uint64_t index, const map::Command& command) = 0;
  virtual uint64_t applied_index() const = 0;
  virtual uint64_t content_hash() const = 0;
  virtual const map::Map& map() const = 0;
  virtual VolumeId volume_named(std::string_view name) const = 0;  // or snapshot; 0: there is none
  // Why the database is behind the state; none when it is not, or there is none.
  virtual const std::optional<Error>& database_error() const = 0;
  // Tries to bring a database that is behind up to date, which `apply` does not: many rows may be
  // missing. For the caller to do now and then while there is a database_error.
  virtual void catch_up() = 0;

  // The whole state as bytes, for a Raft snapshot; and back (replaces everything, also of a
  // database that cannot be written now). Code::damaged when malformed.
  virtual std::vector<std::byte> snapshot() const = 0;
  virtual Status restore(Bytes snapshot) = 0;
  // What `snapshot` would give now, made in slices between which commands may be applied. Each
  // call of `snapshot_slice` encodes about so many bytes, and the last one returns all of them.
  // Another beginning, and `restore`, give up what was begun.
  virtual void begin_snapshot(size_t expected_bytes) = 0;
  virtual std::optional<std::vector<std::byte>> snapshot_slice(size_t bytes) = 0;
};

// The bytes of `State::snapshot` of a state that is this map.
std::vector<std::byte> encode_snapshot(const map::Map& map);

}  // namespace sp::state
