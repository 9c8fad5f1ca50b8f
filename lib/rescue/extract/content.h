// What is to be read of bare disks: the layers that a volume or snapshot is made of
// (map/lineage.h), by the newest state that the disks have, or as they are given. Pure but for what
// the stores have in memory.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/striping.h"
#include "rescue/extract/spread.h"

namespace sp::bare {

struct Content {
  std::string name;              // for messages
  std::vector<VolumeId> layers;  // the newest first
  uint64_t size_bytes = 0;
  // Where its objects are; none: no state tells. Then only objects that some disk has are known to
  // have been there.
  std::optional<map::Striping> striping;
  Spread spread;  // without striping
  // Why these layers may lack the newest writes, and what to do; empty: nothing points to that.
  std::string doubt;
};

// `name`: of a volume or snapshot, also of one in the trash; ~ID or ~GLOBALID; or the numbers of
// layers, the newest first, with commas between them. `size_bytes`: instead of what the state says.
// `deleted`: the stores need not have anything of it; then the size may be 0. Code::invalid: the
// name fits more than one; the message lists them.
Result<Content> find_content(const Disks& disks, const std::string& name,
                             std::optional<uint64_t> size_bytes, bool deleted);

// All that can be asked for, and how much of it the disks have.
struct Listed {
  VolumeId id = 0;
  std::string name;              // empty: the layer is nobody's, or no state tells whose
  std::vector<VolumeId> layers;  // the newest first
  uint64_t size_bytes = 0;
  uint64_t objects = 0;  // of its newest layer, that some disk has
  bool is_snapshot = false, is_deleted = false;
};
std::vector<Listed> list_content(const Disks& disks);

}  // namespace sp::bare
