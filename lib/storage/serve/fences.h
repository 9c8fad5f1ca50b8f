// Fences: what one process knows, of one disk set, about writes that may still appear though their
// attachment is gone. Every server with a copy keeps it, whether it leads or not, so that it can
// answer reads when it is left alone; Primary::may_read_alone has the argument.
//
// Fences are dated by ended_count() of the first map that shows them. They are *settled* up to a
// count when each write to the set of an attachment that had ended by then is on all complete
// copies, or will never be decided. That is a fact of the set, and stays one: a primary finds it,
// and tells its copies. A value.
#pragma once
#include <map>
#include <utility>

#include "cluster/map/map.h"

namespace sp::serve {

// How many attachments have ever ended: each took a generation, and those that have not are rows.
// The same for all who have one map, and higher with each fence.
inline uint32_t ended_count(const map::Map& map) {
  return map.cluster.generation_last - static_cast<uint32_t>(map.attachments.size());
}

class Fences {
 public:
  // With the first map, and each one that changes the row or its group, before its fences.
  // `here`: this server has a copy; else nobody tells it what is settled, and it lists nothing.
  void follow(const map::Map& map, const map::DiskSet& row, uint32_t min_copies, bool here);
  // After follow(). The row has changed with the map of this index at the earliest.
  void note_epoch(uint32_t epoch, uint64_t index) {
    if (std::exchange(epoch_, epoch) != epoch) epoch_begun_at_ = index;
  }
  uint64_t epoch_begun_at() const { return epoch_begun_at_; }
  uint64_t undecidable_since() const { return undecidable_since_; }  // a map index, at the latest
  // Before follow(): the row does not show whether the set could decide since the last map.
  void lost_track() { decides_ = true; }

  // A writer has lost `volume`. Attachments above `generation_before` came no earlier than that.
  void add(uint32_t ended, VolumeId volume, uint32_t generation, uint32_t generation_before);
  // Attachments from this generation on came and went, of volumes that nobody can name.
  void add_unknown(uint32_t ended, uint32_t generation);
  void settle(uint32_t ended);
  // If not, add() tells volumes not apart, and of several generations only the least one counts.
  bool is_here() const { return here_; }

  // A fence of the volume is known and not settled. `generation_decided`: of some decided write.
  bool is_open(VolumeId volume, uint32_t generation_decided) const;
  bool may_have_written(uint32_t generation) const;           // an attachment, to this set
  bool knows_all() const { return unknown_to_ <= settled_; }  // that are not settled

 private:
  struct Fence {
    uint32_t ended = 0, generation_before = 0;
  };
  // Beyond so many, further ones count as unknown.
  static constexpr size_t listed_max = 4096;

  std::map<VolumeId, Fence> open_;  // the newest of each volume
  uint32_t settled_ = 0;
  uint32_t unknown_to_ = 0;  // up to this count there are fences that are not listed
  uint64_t revision_ = 0;    // of the row; 0: none was seen
  uint32_t epoch_ = 0;
  uint64_t epoch_begun_at_ = 0, undecidable_since_ = 0;
  bool here_ = false;
  bool decides_ = true;            // by the last map
  uint32_t generation_wrote_ = 0;  // else: newer attachments have never seen the set decide
};

}  // namespace sp::serve
