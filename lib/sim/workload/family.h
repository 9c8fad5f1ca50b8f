// Family: volumes, snapshots and clones of which every block is known, and which live through an
// accepted loss (map/loss.h). Before and after it they are written, discarded, cloned, reverted,
// resized, moved, deleted and restored. Servers lose power, sets are split, and the agreed state is
// rebuilt. At any time:
//  - A block reads as what was written there last, or as damaged. It never reads as anything else.
//  - It is damaged only if it was in a lost set, and was neither written nor discarded since.
//  - A block that differs from that of a snapshot is among the changes since that snapshot.
//  - A move ends if its volume had no damaged blocks meanwhile. Any other move can be cancelled.
//
// It has two templates of its own, without erasure coding. Thread rule: the world's.
#pragma once
#include <map>
#include <set>
#include <string>

#include "platform/io/random.h"
#include "sim/actor/caller.h"
#include "sim/workload/visitor.h"

namespace sp::sim {

class Family {
 public:
  Family(Cluster& cluster, uint64_t seed, Advance advance);

  // Needs a healthy cluster. Moves and merges may still run when it returns.
  Status prepare();
  SetId some_set();  // that holds blocks of the family
  // When the sets fail, and again when their loss is accepted: a move may end in between.
  void lose(const std::set<SetId>& sets);
  Status go_on_after_loss();

 private:
  struct Block {
    uint64_t stamp = 0;  // 0: zeros
    bool may_be_damaged = false;
  };
  struct Image {
    VolumeId id = 0;
    bool is_snapshot = false;
    uint64_t size = 0;
    std::map<uint64_t, Block> blocks;  // a few of each object, also behind the end
    bool move_may_wait = false;        // it has had damaged blocks since its move began
    bool is_intact() const;
  };
  using Images = std::map<std::string, Image>;  // by name

  Status step();
  Status disturb();
  Status make_volume(const std::string& in_template);
  Status derive(const std::string& source);  // a snapshot of a volume, or a clone of a snapshot
  Status write(const std::string& name);
  Status discard_damage(const std::string& name);
  Status resize(const std::string& name);
  Status revert(const std::string& name);
  Status freeze(const std::string& name);
  Status move(const std::string& name);
  Status remove(const std::string& name);
  Status undelete();
  Status add(const std::string& name, Image image);

  Status end_moves();
  Status check(const std::string& name);
  Status check_block(const std::string& name, uint64_t number, Block& block);
  Status check_changes(const std::string& name);

  std::string draw_name(bool of_snapshot);  // empty: there is none
  std::string new_name();
  const map::Map& map() const { return *cluster_.newest_map(); }

  Cluster& cluster_;
  io::SeededRandom draws_;
  Advance advance_;
  Caller caller_;
  Visitor visitor_;
  Images images_, deleted_;
  uint64_t size_largest_ = 0;  // that any of them has had
  uint64_t stamp_last_ = 0;
  uint32_t names_ = 0;
  bool has_rebuilt_ = false;
};

}  // namespace sp::sim
