// Orders: what work in the background may order at the primary of a set, and how much of it.
// Records count as upkeep, so that clients keep their share. Thread rule: one reactor.
#pragma once
#include "storage/serve/leadership.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class Orders {
 public:
  explicit Orders(Leadership primary) : primary_(primary) {}

  Context& context() const { return primary_.context(); }
  LocalDisk& disk() const { return primary_.disk(); }
  const map::DiskSet& row() const { return primary_.row(); }
  Content& content() const { return primary_.layers().content(); }
  std::weak_ptr<Primary> weak() const { return primary_.weak(); }

  bool is_active() const { return primary_.is_active(); }
  bool leads() const { return primary_.answers_reads(); }
  bool knows_all() const { return primary_.knows_all_decisions(); }
  bool is_sure() const { return primary_.is_sure(); }  // only then anything may be ordered
  bool is_held(VolumeId layer) const;                  // a snapshot of it waits for what is open
  bool is_open(ObjectId object) const;                 // a record of it, or of its note
  bool is_open(ObjectId object, uint16_t first, uint16_t count) const {
    return primary_.writes_open_to(object, first, count);
  }
  // The state on the disk has this layer as a ghost with these children (serve/state_keeper.h).
  bool may_free(VolumeId ghost) const {
    return !disk().keeper || !disk().keeper->holds_back_freeing(ghost);
  }
  Version decided_to() const { return primary_.decided_to(); }
  Version ordered_to() const;  // all that is ordered by now is decided with this

  size_t room() const;                            // records that may be ordered now
  size_t room_of_set() const;                     // by what is bounded otherwise
  Space::Answer room_for(uint32_t blocks) const;  // that leaves the last space to clients
  Space::Answer room_for_note() const;

  // Before a discard of these blocks: they leave the note, if it has any of them. Needs ready()
  // just before. `unknown`: not now; `full`: there is no room for it, or it cannot be read.
  Space::Answer uncode(ObjectId object, const BlockSet& blocks);

  // These change where content is, and nothing of what a reader sees.
  void keep_note(ObjectId object, const stripe::Note& note);
  void keep_plain(ObjectId object, uint16_t first, std::vector<uint64_t> crcs, Buffer data);
  void give_back(ObjectId object, uint16_t first, uint16_t count);

 private:
  Leadership primary_;
};

}  // namespace sp::upkeep
