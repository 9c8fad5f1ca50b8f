// Space: how much the disks of other servers will still take, for the primaries of this one.
//
// A write that a copy has no room for must not be ordered: it could not be decided, nor taken back,
// and a new primary that inherits it would wait for room for ever. Several servers order writes for
// one disk, each by the fill that the disk has told it last. So that all of them together fit, a
// server has no more under way than its part of what is left below the mark (serve/marks.h), and of
// the disk's reserve. A write counts from its order until that disk has acknowledged it, also while
// it cannot be sent. So however old the figures are, a mark is passed by no more than the reserve.
//
// On a small disk, a server's part of the reserve would hold up large writes. There it is a limit
// only for a server that was idle, until the disk has answered, and only if the disk was filling
// up. Plain values.
#pragma once
#include <map>

#include "platform/base/ids.h"
#include "platform/base/limits.h"
#include "platform/io/clock.h"
#include "storage/serve/marks.h"

namespace sp::serve {

class Space {
 public:
  // `unknown`: the disk has to be asked, as its figure is missing or too old for a refusal, or
  // there may be room once the writes under way have ended.
  enum class Answer : uint8_t { enough, full, unknown };
  struct Wish {
    Use use = Use::growth;
    uint64_t blocks = 0;
    uint32_t servers = 1;  // as of Marks
  };

  static Answer room_on_own(const wire::DiskFill& fill, const Wish& wish);
  Answer room(DiskId disk, const Wish& wish, io::Instant now) const;

  // `blocks_free`: the growth that each server may have under way there.
  void told(DiskId disk, const wire::DiskFill& fill, uint64_t blocks_free, io::Instant now);
  void ordered(DiskId disk, uint64_t blocks);
  void ended(DiskId disk, uint64_t blocks);
  // True once until there is an answer, or it does not come.
  bool may_ask(DiskId disk, io::Instant now);
  // Disks with little room, or not heard of for long: others may have filled them meanwhile.
  template <class F>
  void each_doubtful(io::Instant now, F&& visit) const {
    for (const auto& [id, d] : disks_) {
      const auto good_for = d.blocks_free < limits::space_under_way_blocks
                                ? limits::space_low_known_for
                                : limits::space_high_known_for;
      if (d.known && now - d.told_at >= good_for) visit(id);
    }
  }

 private:
  struct Disk {
    wire::DiskFill fill;
    uint64_t blocks_free = 0, under_way = 0;
    bool known = false, asking = false;
    bool has_answered = false;  // since writes have been under way without a pause
    io::Instant told_at, asked_at;
  };
  std::map<DiskId, Disk> disks_;
};

}  // namespace sp::serve
