// What a server says of erasure coding with its reports (wire/member_messages.h). Plain values.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "platform/base/ids.h"

namespace sp::wire {

constexpr uint32_t report_codings_max = 64, report_columns_max = 256;

// Of the sets of one group that the server leads, as their primaries last counted. Blocks are those
// of one copy.
struct CodedNews {
  GroupId group = 0;
  uint32_t sets = 0;           // that were counted
  uint64_t blocks_plain = 0;   // in copies; of them
  uint64_t blocks_warm = 0;    // those of objects that have changed lately
  uint64_t blocks_coded = 0;   // that count, in stripes
  uint64_t blocks_wasted = 0;  // in stripes, and written over or discarded since
  uint64_t blocks_noted = 0;   // notes and holes, in copies
  // For people: why the last stripe was given up, until one is made; or no_room_for_copies.
  std::string trouble;
};
constexpr const char* no_room_for_copies =
    "a disk is too full to convert coded data to copies: free space, or add disks";
// Of the columns of one group on one disk.
struct ColumnNews {
  DiskId disk = 0;
  GroupId group = 0;
  uint64_t blocks = 0;  // data, parity and heads
  // Of columns that are being filled.
  uint64_t stripes_all = 0, stripes_made = 0, bytes_made = 0;
  uint64_t stripes_lost = 0;   // needed, and more is gone of them than can be computed
  uint64_t stripes_wrong = 0;  // their parity was not that of their data
  std::string waits_for;       // why one is not being filled, for people
};
struct CodingNews {
  std::vector<CodedNews> groups;
  std::vector<ColumnNews> columns;
};

}  // namespace sp::wire
