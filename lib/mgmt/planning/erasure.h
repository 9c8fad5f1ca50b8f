// Erasure coding as the API shows it: what servers have reported of it (wire/coding_news.h), summed
// up. A figure to which a server has not given its part is unknown, never too small. Plain values.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/value.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/room.h"
#include "mgmt/planning/usage.h"

namespace sp::mgmt {

// Why coded data cannot go back to copies.
constexpr const char* lost_blocks_in_the_way =
    "coded blocks are lost: write them again, or delete their volumes and snapshots permanently";

// Of one group. Bytes of one copy, as in wire::CodedNews.
struct CodedFigures {
  bool known = false;  // the five that follow
  uint64_t plain = 0, warm = 0, coded = 0, wasted = 0, noted = 0;
  std::optional<uint64_t> raw;         // on all disks: copies, columns, notes
  std::map<DiskId, uint64_t> columns;  // bytes of them, on the disks that have said it
  // As the column says them that knows of most: each of the others may say the same ones.
  uint64_t stripes_lost = 0, stripes_wrong = 0;
  std::string trouble;
};
using Codings = std::map<GroupId, CodedFigures>;  // one for each row of Map::codings
Codings codings_of(const map::Map& map, const std::vector<member::ServiceReport>& reports);

// What `stored` bytes of the group take. An estimate while a disk with columns is away.
uint64_t bytes_on_disks(const map::Map& map, GroupId group, uint64_t stored,
                        const CodedFigures* figures);

// Columns that come to one disk.
struct ColumnTask {
  uint64_t columns = 0, stripes_all = 0, stripes_made = 0, bytes_made = 0;
  std::string waits_for;
};
std::map<DiskId, ColumnTask> column_tasks(const map::Map& map,
                                          const std::vector<member::ServiceReport>& reports);

// The member "erasure" of a template that has a scheme, into its open object; with `figures` as
// VolumeTemplatesStatus has it.
void put_erasure(Json& json, const map::Map& map, GroupId group, const CodedFigures* figures);

// How full disks are once all that is being undone is in copies, and `also` too, unless it is 0.
DiskUsage after_undoing(const map::Map& map, const Codings& codings, DiskUsage usage, GroupId also);

// Usage::sets has coded bytes as if each copy held them. This is what a copy that moves takes
// along; `with_columns`: and its share of the columns, as when a whole disk is emptied.
std::map<SetId, uint64_t> bytes_that_move(const map::Map& map, const Codings& codings,
                                          const Usage& usage, bool with_columns);

}  // namespace sp::mgmt
