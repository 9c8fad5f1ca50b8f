// Merger: moves what a merged ghost (map/merges.h) holds down into the lowest one of its row, or
// into one on the way that cannot be emptied, for the primary of one set, by ordinary writes and
// discards. Of each object, in steps, each of which is ordered only when the one before it is
// decided:
//  1. What none of the ghost's children shows is discarded.
//  2. Where it has a hole and no content, the lowest one gets a hole as well, if anything is below
//     that, and its own content there is discarded.
//  3. All its holes are discarded.
//  4. Its blocks are written into the lowest one, and
//  5. discarded.
// Coded blocks go the same way: they leave the note as they are discarded, and arrive as plain
// ones.
//
// Why no reader ever sees a wrong block: all readers of the two, and of the ghosts between them,
// which are empty here by then, come through the upper one. It is the only child, and a ghost gets
// no other.
//  - 2 and 4 change the lowest one only where the upper one covers it.
//  - 3 and 5 uncover the same: a hole, or nothing at all, where there was a hole; the same content
//    where there was content. Where there were both, 3 leaves the content, and 5 finds no hole that
//    would show.
//  - What 1 uncovers, all children cover, and go on to: a client's discard that takes content away
//    there leaves a hole if there is anything below. No step puts content where none was to be
//    seen, so what a discard was ordered by stays enough.
//  - So what is decided tells the same at any moment, and in any epoch: a new primary decides what
//    it has inherited, and begins anew by what is there.
//  - A read that has begun ends with the block that it found: its place is not used again before.
//    One that goes on to repair damage finds the block gone, and begins again (serve/layers.cc).
//  - What is remembered of who has which block is forgotten with each decision (Layers::forget),
//    before anything else is read.
//  - Sweeps go by what covers what, and wait while blocks are on their way (upkeep/ghosts.h): one
//    could take the new copy for covered, which it is not when the discard is decided.
//
// Once a whole pass has found nothing, the ghost is empty at this set and stays so: every later
// primary has all that was decided. beacon/leader_merges.cc takes it out of the chain.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "storage/serve/layers.h"
#include "storage/upkeep/sweeper.h"

namespace sp::upkeep {

class Merger {
 public:
  Merger(Leadership primary, Sweeper& sweeper)
      : primary_(primary), orders_(primary), sweeper_(sweeper) {}
  ~Merger() { end_pieces(); }

  bool tick();                        // false: there was nothing to do
  bool busy() const;                  // something is on its way
  void interrupt() { end_pieces(); }  // the primary may not decide: what was read is given up
  bool is_empty(VolumeId merged) const { return empty_.count(merged) != 0; }
  // How often content went down into one of these layers.
  uint64_t lowered(const std::vector<VolumeId>& layers) const;

 private:
  struct Piece {  // blocks in a row that move
    uint32_t index = 0;
    uint16_t first = 0, count = 0;
    Buffer data;
    std::vector<uint64_t> crcs;  // none: it could not be read
  };
  struct Rest {
    io::Duration pause{};
    io::Instant until;
  };
  enum class Pieces : uint8_t { none, read, written };

  bool choose(const std::vector<map::Merge>& merges);
  VolumeId target(const map::Merge& merge) const;
  void begin_pass();
  void end_pass();
  void look();
  bool may_change_row() const;
  bool visit(uint32_t index);
  bool move_holes(ObjectId upper, const BlockSet& content);
  bool move_content(ObjectId upper, const BlockSet& content);
  void read(size_t number);
  Space::Answer spare_room_for(uint32_t blocks);
  Space::Answer room_for_pieces();
  void write_below();
  void take_away();
  void end_pieces();
  std::optional<BlockSet> present(ObjectId object) const;  // nothing: not known now
  Space::Answer uncode(ObjectId object, const BlockSet& blocks);
  bool discard(ObjectId object, const BlockSet& blocks);
  void discard(ObjectId object, uint16_t first, uint16_t count);

  Leadership primary_;
  Orders orders_;
  Sweeper& sweeper_;
  uint64_t ghosts_ = 0;                 // MapFacts::ghosts_hash
  bool finished_ = false;               // there is nothing to do until they are others
  std::set<VolumeId> empty_;            // here, and decided
  std::map<VolumeId, Rest> resting_;    // nothing could be done in the last pass
  map::Merge at_;                       // `from` 0: none
  Stand lower_;                         // at_.into, and what it stands on
  ObjectId cursor_;                     // of at_.from, then of its holes
  bool found_ = false, moved_ = false;  // in this pass: anything; and could do something
  uint32_t load_waits_ = 0;             // of the object behind cursor_
  Version ordered_to_;
  Pieces state_ = Pieces::none;
  std::vector<Piece> pieces_;
  std::map<VolumeId, uint64_t> lowered_;  // by where content went
  uint32_t round_ = 0, open_reads_ = 0;   // of pieces_
};

}  // namespace sp::upkeep
