// Which of the disks has the newest whole copy of a disk set. Pure.
#pragma once
#include <string>
#include <vector>

#include "rescue/extract/disks.h"

namespace sp::bare {

struct Copies {
  // The one that says what there is: null when no disk has been a member of the set.
  const BareDisk* truth = nullptr;
  // As that disk knows them: it may have missed a split. A modulus of 0 is that of all sets.
  SetId set;
  uint32_t modulus = 0;
  bool is_complete = false;             // it had everything decided when it was written to last
  bool is_partial = false;              // it was being filled: what it lacks says nothing
  std::vector<const BareDisk*> others;  // for blocks that are damaged there, the best first
  // If its metadata is damaged (store/damage.h): the other complete copies, for what it lacks.
  // If it may be outdated, also the incomplete ones.
  std::vector<const BareDisk*> fellows;
  bool may_lack_blocks = false;  // even with these
  bool may_be_outdated = false;  // any block: the newest version among them counts
  std::string newer;             // disks that have a newer copy, or may have: "disk 101, 201"
  std::string columns;           // likewise: that have columns of its band, and are not here
};

// By set_rules.h: those that the newest state counts as complete, or where the disks know newer
// epochs than that, who acted in the newest.
Copies copies_of(const Disks& disks, SetId set);

}  // namespace sp::bare
