// Thaw: brings coded blocks of one set back to copies, for its primary: when coding is undone, when
// their stripes are not worth keeping, and when they are read again and again while their column
// is away. One object at a time.
//
// What is coded and under no plain content is read, and written as plain content if that still
// holds and no record is open there. When all of it is decided, blocks that are plain leave the
// note. No step changes what a reader sees, so it may end anywhere. Thread rule: one reactor.
#pragma once
#include <map>
#include <optional>

#include "storage/upkeep/member_set.h"

namespace sp::upkeep {

class Thaw {
 public:
  explicit Thaw(MemberSet& set) : set_(set) {}

  // False: too many wait.
  bool want(ObjectId object, const BlockSet& blocks = ~BlockSet());
  bool wants_more() const;  // few enough wait that it is worth looking for objects
  bool lacks_room() const { return lacks_room_; }
  void ordered(const wire::CopyRecord& record);
  void tick();
  void progress();  // something may have been decided
  void stop();
  bool is_at_work() const { return at_.has_value(); }

 private:
  struct Work {
    ObjectId object;
    BlockSet left;
    bool one_by_one = false;  // some block cannot be read
    bool reading = false;
    BlockSet read;  // of which these are content and checksums
    Buffer data;
    std::vector<uint64_t> crcs;
    Version ordered_to;
  };
  enum class Next : uint8_t { wait, over };

  void want_rewritten();
  bool begin();
  Next step(Work& work);
  BlockSet only_coded(ObjectId object) const;
  void read(Work& work, const BlockSet& blocks);
  Next write(Work& work);
  Next clear(Work& work);
  void end();

  MemberSet& set_;
  std::map<ObjectId, BlockSet> wanted_;
  // Objects with coded blocks that could not be read, and whether one was written since.
  std::map<ObjectId, bool> with_lost_;
  std::optional<Work> at_;
  uint64_t round_ = 0;       // of at_
  bool lacks_room_ = false;  // at the last attempt to write
};

}  // namespace sp::upkeep
