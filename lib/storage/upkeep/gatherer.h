// Gatherer: after map::AcceptOutdated, gives the copy of a set that is to serve the newest intact
// version of each block that any of map::Loss::sources has. It then marks the copy as complete.
// A discard that any source remembers removes all older versions.
// A block that two sources lack and none has intact was discarded, and its slot was used again.
// A *stale* source (map::sources_of) offers its blocks too, but what it lacks says nothing.
//
// Invariant: the set has no primary until then, so no source changes. It waits for each source that
// is not forgotten. Every step may be repeated, so it stores no position.
// Owned by the server. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "platform/base/lifetime.h"
#include "storage/serve/inspect.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

bool needs_gathering(const map::Map& map, const LocalDisk& disk, SetId set);

class Gatherer {
 public:
  Gatherer(Context& context, LocalDisk& disk, SetId set);

  void tick();
  bool is_over() const;           // it is done, or what it began with has changed
  std::string waits_for() const;  // for wire::SetReport; empty unless it lacks space

 private:
  struct Offer {
    DiskId disk = 0;
    wire::RecoverBlock block;
  };
  struct Choice {               // for one block
    std::vector<Offer> offers;  // not tried yet, the newest one last
    Version own;
    size_t lacking = 0;  // sources that are not stale
  };

  void go_on();
  void rest(const std::string& why);
  void list_objects();
  void list_undecided();
  void list_blocks();
  void weigh_stale_offers();
  void drop_discarded();
  void drop_agreed();
  void apply_discard();
  void try_offer();
  enum class Fate : uint8_t { taken, lost, removed };
  void apply(Fate fate, const wire::RecoverBlock& block, const Buffer& data = {});
  bool has_room_for(const Choice& choice) const;
  void postpone();
  void end_choice();
  void end_pass();
  void complete();

  Context& context_;
  std::shared_ptr<LocalDisk> disk_;
  SetId set_;
  SetSpan span_;
  uint32_t epoch_;  // of the Loss
  std::vector<DiskId> sources_;
  std::set<DiskId> stale_;  // of the sources
  // What is left to do. Of the disks the last one is at work, of the others the first one.
  std::vector<DiskId> unlisted_;
  std::set<ObjectId> objects_;
  std::map<ObjectId, std::vector<Offer>> undecided_;
  std::vector<DiskId> unasked_;             // for the blocks of object_
  std::map<uint16_t, Choice> choices_;      // of object_
  std::vector<wire::CopyRecord> discards_;  // of object_
  ObjectId cursor_, object_;
  Version newest_;
  bool is_working_ = false;
  bool has_postponed_ = false;  // a block, in this pass
  bool lacks_space_ = false;    // in the pass before
  io::Instant next_;
  std::string trouble_;
  Lifetime lifetime_;
};

}  // namespace sp::upkeep
