#include "storage/serve/space.h"

#include <algorithm>

#include "platform/base/assert.h"

namespace sp::serve {

namespace {

// Beyond the mark of growth, most undecided blocks are overwrites, and will free as many. So they
// delay a write there, and are no reason to refuse it.
wire::DiskFill lasting_fill(wire::DiskFill fill, Use use) {
  if (use > Use::growth) fill.blocks_used -= std::min(fill.blocks_used, fill.blocks_undecided);
  return fill;
}

}  // namespace

Space::Answer Space::room_on_own(const wire::DiskFill& fill, const Wish& wish) {
  const Marks marks(fill.blocks_total, wish.servers);
  if (marks.room(fill, wish.use) >= wish.blocks) return Answer::enough;
  const bool fits_later = marks.room(lasting_fill(fill, wish.use), wish.use) >= wish.blocks;
  return fits_later ? Answer::unknown : Answer::full;
}

Space::Answer Space::room(DiskId disk, const Wish& wish, io::Instant now) const {
  const auto found = disks_.find(disk);
  if (found == disks_.end() || !found->second.known) return Answer::unknown;
  const Disk& d = found->second;
  const Marks marks(d.fill.blocks_total, wish.servers);
  uint64_t allowed = marks.room_for_each(d.fill, wish.use);
  const bool was_filling = d.fill.blocks_used > d.fill.blocks_total / 3 * 2;
  if (was_filling && d.under_way > 0 && !d.has_answered && wish.use <= Use::growth)
    allowed = std::min(allowed, marks.reserve_for_each());
  if (allowed >= d.under_way + wish.blocks) return Answer::enough;
  if (marks.room_for_each(lasting_fill(d.fill, wish.use), wish.use) >= wish.blocks)
    return Answer::unknown;
  return now - d.told_at < limits::space_known_for ? Answer::full : Answer::unknown;
}

void Space::told(DiskId disk, const wire::DiskFill& fill, uint64_t blocks_free, io::Instant now) {
  Disk& d = disks_[disk];
  d.fill = fill;
  d.blocks_free = blocks_free;
  d.known = d.has_answered = true;
  d.asking = false;
  d.told_at = now;
}

void Space::ordered(DiskId disk, uint64_t blocks) {
  Disk& d = disks_[disk];
  if (d.under_way == 0) d.has_answered = false;
  d.under_way += blocks;
}

void Space::ended(DiskId disk, uint64_t blocks) {
  Disk& d = disks_[disk];
  SP_ASSERT_OP(d.under_way, >=, blocks);
  d.under_way -= blocks;
}

bool Space::may_ask(DiskId disk, io::Instant now) {
  Disk& d = disks_[disk];
  if (d.asking && now - d.asked_at < limits::copy_timeout) return false;
  d.asking = true;
  d.asked_at = now;
  return true;
}

}  // namespace sp::serve
