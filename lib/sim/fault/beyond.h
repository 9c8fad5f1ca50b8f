// Beyond: a cluster that has settled loses more copies than it may, and has to say exactly what is
// lost, and never anything wrong:
//  - All disks of a set at the same moment, wiped, or dead and replaced by empty ones under their
//  ids. A set is lost when all of its complete copies were on these. Lost sets are served by
//  nobody, and the disk that held the last copy is refused, named as lost with the number of its
//  lost sets. All other sets get all of their copies back, and are read and written.
//    Then, in half of the cases, the loss is accepted: those sets serve again, what was written
//    there before reads as damaged, never as anything else, and can be written anew.
//  - All copies of one block, damaged. It answers with Code::damaged until it is written, all
//  others with their content; meanwhile a disk is lost, too, and gets all of its copies back.
//  - A coded block is lost with the third column of its row, by damage or with those disks, and
//  no other one is. A disk that would leave a band with too few columns is refused by its name.
// Blocks that had decayed before on the copies that remain are named just so; where a disk of the
// set is refused, which may yet come back with them, they are waited for. For work that writes
// stamps. Thread rule: the world's.
#pragma once
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "platform/io/random.h"
#include "sim/check/coded_blocks.h"
#include "sim/cluster/advance.h"
#include "sim/cluster/cluster.h"
#include "sim/workload/family.h"

namespace sp::sim {

class Beyond {
 public:
  Beyond(Cluster& cluster, uint64_t seed, Advance advance);

  // What is wrong, or nothing. `destroyed`: nothing can be compared any more.
  std::string execute();
  // The same with the loss of disks, which is accepted if it can be. A Family lives through it.
  std::string execute_with_family();
  bool destroyed() const { return destroyed_; }

 private:
  std::string lose_disks(bool dead);
  bool work_ended() const;
  void replace(DiskId disk, bool dead);
  std::string give_up();
  std::string unserved() const;
  std::string unreported() const;
  std::string unreported(const map::Map& map, const map::DiskSet& row) const;
  std::string unreported_disk(const map::Map& map, DiskId disk) const;
  std::string read_back(bool all, const std::set<BlockKey>& damaged, bool writes);
  std::string damage_block();
  bool damage_copies(BlockKey block);
  void damage_row(BlockKey block);
  bool is_sound(DiskId disk, BlockKey block) const;
  bool is_complete(const map::DiskSet& row) const;  // all of its disks serve, and all of its band
  const map::DiskSet& set_of(BlockKey block) const;
  // Blocks of sets that live on, whose copies on other disks than these are all damaged; likewise
  // their notes, or too much of their rows.
  std::set<BlockKey> damaged_without(const std::set<DiskId>& gone);

  Cluster& cluster_;
  io::SeededRandom draws_;
  Advance advance_;
  std::optional<Family> family_;
  bool destroyed_ = false, is_accepted_ = false;
  std::set<DiskId> hit_;
  std::set<SetId> lost_;
  CodedBlocks coded_;
  std::set<BlockKey> either_;   // may be read, or be reported as damaged
  std::set<BlockKey> awaited_;  // damaged, and not read, since a disk may come back with them
};

}  // namespace sp::sim
