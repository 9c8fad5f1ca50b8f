// Evidence: what is left of a cluster, as found on disks, in the logs of beacons and in saved
// states; and the file that carries it from one node to another, or into a backup. Plain values.
//
// Only the newest agreed state is kept whole. Of the others their marks are left, which tell
// whether they are of the same past (map/era.h).
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/bytes.h"
#include "platform/base/result.h"
#include "platform/base/set_span.h"

namespace sp::rescue {

struct SetFacts {  // what a disk knows of a set
  SetId set;
  uint32_t epoch = 0;
  bool recovering = false;
  Version newest;      // of the writes that it has, decided or not
  VolumeId noted = 0;  // the newest layer with notes (stripe/note.h); 0: there are none
  SetSpan span{};
  bool operator==(const SetFacts&) const = default;
};

struct ColumnFacts {  // what a disk knows of a column (map/coding.h)
  SetId stored;
  uint32_t k = 0;
  uint64_t made = 0;     // of its Coding
  bool filling = false;  // the disk has not heard that it is the column
  Version newest;        // of the numbers of its stripes; zero: it has none
  bool operator==(const ColumnFacts&) const = default;
};

struct DiskFacts {
  DiskId id = 0;
  uint64_t uuid = 0;
  bool closed = false;      // in order: its log has nothing that its saved index lacks
  VolumeId layer_last = 0;  // the newest of which it holds something
  std::vector<SetFacts> sets;
  std::vector<ColumnFacts> columns;
  bool operator==(const DiskFacts&) const = default;
};

struct LogFacts {
  NodeId node = 0;
  uint64_t log_id = 0;
  uint64_t last_index = 0;
  uint64_t term = 0;
  uint64_t lost_from = 0;  // entries from here on are gone; 0: none
  bool operator==(const LogFacts&) const = default;
};

struct Source {
  std::string path;
  std::string file;  // that has carried it here; empty: it was read itself
  ClusterId cluster = 0;
  map::Mark mark;          // of the state that it has; incarnation 0: it has none
  int64_t written_ms = 0;  // 0: not known
  std::optional<DiskFacts> disk;
  std::optional<LogFacts> log;  // neither: a state that management gave

  std::string name() const { return file.empty() ? path : file + " (" + path + ")"; }
};

struct Donor {       // see rescue/rebuild/donors.h
  std::string name;  // for people
  map::Mark mark;
  map::Map rows;  // only those that it gives
};
struct Donors {
  std::optional<Donor> buckets, secrets;
};

struct Evidence {
  std::vector<Source> sources;
  std::optional<map::Map> state;  // the newest of theirs
  size_t state_from = 0;          // whose, in `sources`
  // No file carries what follows.
  std::optional<map::Map> earlier;  // the newest of a lower incarnation than `state`
  size_t earlier_from = 0;
  Donors donors;
};

// Higher is newer, among states of one past.
bool is_newer(const map::Mark& mark, const map::Mark& than);
// Code::invalid: it is of another cluster.
Status add(Evidence& evidence, Evidence more);
// About when a state was agreed, by the dates in it.
int64_t date_of(const map::Map& map);

// A saved state, or a plan (rescue/rebuild/rebuild.h): then it says who is to vote.
struct StateFile {
  Evidence evidence;
  int64_t made_ms = 0;
  NodeId voter = 0;   // 0: no plan
  uint64_t term = 0;  // of the agreement log that the plan makes
};
constexpr uint32_t state_file_page_bytes = 4096;  // its size is a multiple
// Layout: sp-state(8), "The file".
std::vector<std::byte> encode(const StateFile& file);
bool is_state_file(Bytes begin);
uint64_t state_file_bytes(Bytes begin);  // that it claims to have
Result<StateFile> decode_state_file(Bytes bytes);

}  // namespace sp::rescue
