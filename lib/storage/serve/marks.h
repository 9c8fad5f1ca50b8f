// Marks: the one rule for the last free space. It says how far each kind of write may fill a disk.
//
//   84 %    incoming work, if the cluster would empty its trash for the disk
//   93 %    incoming work, and stripes that become copies again
//   94 %    rebuilds and moves of copies that can wait
//   95 %    volumes that grow
//   96 %    single blocks, over what a volume has in a snapshot or in a stripe
//   97 %    urgent recovery and new stripes; the store enforces this (store/bounds.h)
//   98.5 %  holes and notes, which a discard writes before it frees anything
//   99 %    overwrites, which free as much as they take
//
// Nothing that stays can take the space of overwrites. The last 1 % is for writes that were ordered
// by an outdated figure (serve/space.h). On a small disk the marks are lower, so that some blocks
// remain for each server. Pure.
#pragma once
#include <cstdint>

#include "cluster/wire/copy_messages.h"

namespace sp::serve {

// In the order in which they are refused.
enum class Use : uint8_t { incoming_beside_trash, incoming, growth, rewrite, hole, overwrite };

// All figures are blocks.
class Marks {
 public:
  // So many other servers may order writes for the disk.
  Marks(uint64_t blocks_total, uint32_t servers);

  uint64_t of(Use use) const;
  uint64_t of_rebuilds() const;
  // What the disk's own server may order now.
  uint64_t room(const wire::DiskFill& fill, Use use) const;
  // What each other server may have under way.
  uint64_t room_for_each(const wire::DiskFill& fill, Use use) const;
  // Each other server's part of the space beyond the last mark.
  uint64_t reserve_for_each() const;

 private:
  uint64_t left(const wire::DiskFill& fill, Use use) const;
  uint64_t least_part(uint64_t left, Use use) const;

  uint64_t total_, servers_;
  uint64_t lowered_;   // on a small disk
  uint64_t headroom_;  // beyond the mark of growth
  uint64_t reserve_;   // beyond the last mark
};

}  // namespace sp::serve
