// Notes: the notes (stripe/note.h) of one set in memory, for its primary. Each is read when it is
// first asked for, and kept as long as its layer and the leadership.
//
// A note is changed only once it is known, or known to be lost, and while no record of an earlier
// epoch is open to it: so nothing older than what is kept here is ever read. Thread rule: one
// reactor.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "cluster/stripe/note.h"
#include "platform/base/flat_map.h"
#include "storage/serve/block_source.h"

namespace sp::serve {

class Notes : public std::enable_shared_from_this<Notes> {
 public:
  // `loaded`: what ready() has found missing is there.
  Notes(const BlockSource& source, Callback<void()> loaded);

  uint32_t set_count() const { return set_count_; }
  stripe::NotePlace place(ObjectId object) const { return stripe::note_of(object, set_count_); }
  // False: the set has none. It goes by the store, not by the map, which may be of a rescue.
  bool any() {
    return any_ ? *any_ : *(any_ = source_.shows_undecided() || !noted({}, {}, 1).empty());
  }

  // Whether the note is known, or known to be unreadable just now. If not, it is being fetched.
  bool ready(ObjectId object) { return !any() || fetch(object, true); }
  // Likewise for work that can wait: of a server only so many are fetched at a time.
  bool ready_soon(ObjectId object) { return !any() || fetch(object, false); }
  const Error* unreadable(ObjectId object) const;                         // null: it is not
  bool is_lost(ObjectId object) const { return lost_.contains(object); }  // on every copy
  // As it is decided, and with what was ordered since. Null: it is not known.
  const stripe::Note* shown(ObjectId object);
  const stripe::Note* ordered(ObjectId object);

  // Objects behind `cursor` that have a decided note, ascending: at most so many, of layers up to
  // `last`. With `after`, those whose note has not changed since may be left out.
  std::vector<ObjectId> noted(Version after, ObjectId cursor, size_t count_max,
                              VolumeId last = map::hole_bit) const;

  void order(ObjectId object, const stripe::Note& note);
  void decided(ObjectId object, Bytes block);  // the oldest of these; empty: it has no parts
  void forget_all();  // something unknown was decided, and nothing of this epoch is ordered
  // Objects whose note has ceased to name a stripe, since the last call.
  std::set<ObjectId> take_released() { return std::exchange(released_, {}); }
  void tick();  // what could not be read is tried again

 private:
  struct Ordered {
    stripe::Note note;
    uint32_t open = 0;
  };
  const stripe::Note* known(ObjectId object) const;
  bool is_stored(ObjectId object) const;
  bool fetch(ObjectId object, bool at_once);
  void was_read(ObjectId object, const Buffer& data, const BlocksRead& read);

  BlockSource source_;
  Context& context_ = source_.context();
  LocalDisk& disk_ = source_.disk();
  SetId set_ = source_.set();
  uint32_t set_count_ = 1;
  Callback<void()> loaded_;
  std::optional<bool> any_;
  std::map<VolumeId, FlatMap<uint32_t, stripe::Note>> shown_;  // by layer and index
  std::map<ObjectId, Ordered> ordered_;
  std::set<ObjectId> loading_, lost_, released_;
  std::map<ObjectId, Error> failed_;
  uint64_t round_ = 0;      // of loading_
  VolumeId looked_at_ = 0;  // whether the layer is still there
};

}  // namespace sp::serve
