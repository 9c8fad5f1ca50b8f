// Journal: a map as a row of entries, which is how disks of format 1.3 keep it (disk/state_copy.h).
// It begins with all rows of a map, and goes on with the changes of that map.
//
// An entry sets or removes a whole row, or single pairs of a bucket. So a change may be applied to
// a row that has it already, and the rows at the beginning need not be of one moment: with all
// changes since the first of them was taken, they are the map. No entry has a secret in clear.
// Layout: sp-disk-format(5), "Copy of the agreed state". Pure.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// Encodes all rows of a map, a few at a time. The map may change between two calls.
class RowSlicer {
 public:
  // Adds rows until `out` has at least `bytes`. False: none is left.
  bool next(const Map& map, Writer& out, size_t bytes);

 private:
  template <class Row>
  void add_rows(const Map& map, Writer& out, size_t bytes);

  uint8_t table_ = 0;                            // that is next; 0: nothing was encoded yet
  std::optional<std::vector<std::byte>> after_;  // the last key of that table that was
};

// Encodes changes as entries. A change of a bucket carries all of its pairs; its entry has only
// those that differ from what was before.
class ChangeEncoder {
 public:
  void begin_at(const Map& map) { buckets_ = map.buckets; }  // that the next change applies to
  void add(Writer& out, const Change& change);

 private:
  void add_bucket(Writer& out, const Change& change);

  std::map<std::string, KeyValueBucket> buckets_;
};

// The map that a disk keeps, as a journal or as map::encode made it. `index`: of the last change.
// In the map of a journal each HostSecret is sealed, or only a name. None: it is malformed, or of a
// newer version.
std::optional<Map> decode_kept(Bytes bytes, uint64_t index);
// Only its eras, which is much quicker for a journal.
std::map<uint32_t, Era> eras_of_kept(Bytes bytes);

}  // namespace sp::map
