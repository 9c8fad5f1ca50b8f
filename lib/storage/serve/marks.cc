#include "storage/serve/marks.h"

#include <algorithm>

#include "platform/base/assert.h"
#include "platform/base/limits.h"

namespace sp::serve {

namespace {

constexpr uint64_t reserve_blocks_min = 32;

uint64_t left_of(uint64_t all, uint64_t taken) { return all - std::min(all, taken); }
uint64_t percent_of(uint64_t all, uint64_t percent) { return (all * percent + 99) / 100; }

uint64_t small_disk_reserve(uint64_t blocks_total, uint64_t servers) {
  return std::min(blocks_total * 95 / 200, servers * limits::space_reserve_per_server);
}

// An ordered write must also find a place for a new object on each copy.
uint64_t objects_mark(uint64_t total, Use use) {
  constexpr uint64_t step = limits::space_margin_objects / 8;
  const uint64_t before_growth = left_of(total, 9 * step);
  switch (use) {
    case Use::incoming_beside_trash:
      return std::min(before_growth, percent_of(total, limits::fill_percent_beside_trash));
    case Use::incoming:
      return std::min(before_growth, percent_of(total, limits::fill_percent_incoming));
    case Use::growth: return left_of(total, 8 * step);
    case Use::rewrite: return left_of(total, 7 * step);
    case Use::hole: return left_of(total, 4 * step);
    case Use::overwrite: return UINT64_MAX;
  }
  SP_UNREACHABLE();
}

}  // namespace

Marks::Marks(uint64_t blocks_total, uint32_t servers)
    : total_(blocks_total),
      servers_(std::max(servers, 1U)),
      lowered_(left_of(small_disk_reserve(total_, servers_), total_ / 50)),
      headroom_(total_ - percent_of(total_, limits::fill_percent_critical) + lowered_),
      reserve_(std::min(headroom_ / 5, std::max(total_ / 100, reserve_blocks_min))) {}

uint64_t Marks::of(Use use) const {
  const uint64_t incoming = percent_of(total_, limits::fill_percent_incoming) - lowered_;
  switch (use) {
    case Use::incoming_beside_trash: {
      // One more write of each server must not reach the next percent, which empties the trash.
      const uint64_t late =
          std::min(left_of(servers_ * limits::io_blocks_max + 2, total_ / 100), total_ / 25);
      return std::min(incoming, percent_of(total_, limits::fill_percent_beside_trash) - late);
    }
    case Use::incoming: return incoming;
    case Use::growth: return total_ - headroom_;
    case Use::rewrite: return total_ - headroom_ * 8 / 10;
    case Use::hole: return total_ - reserve_ * 3 / 2;
    case Use::overwrite: return total_ - reserve_;
  }
  SP_UNREACHABLE();
}

uint64_t Marks::of_rebuilds() const { return of(Use::growth) - total_ / 100; }

uint64_t Marks::reserve_for_each() const { return reserve_ / servers_; }

uint64_t Marks::left(const wire::DiskFill& fill, Use use) const {
  if (fill.objects_used >= objects_mark(fill.objects_total, use)) return 0;
  return left_of(of(use), fill.blocks_used);
}

// The last growing write may cross its mark, so that a disk which refuses growth is reported as
// full. An overwrite gives its blocks back at once, so it may be larger than its server's part.
uint64_t Marks::least_part(uint64_t left, Use use) const {
  if (use == Use::growth && left > 0)
    return std::min<uint64_t>(limits::io_blocks_max, 2 * reserve_for_each());
  if (use == Use::overwrite && headroom_ > limits::io_blocks_max)
    return std::min<uint64_t>(limits::io_blocks_max, left);
  return 0;
}

uint64_t Marks::room(const wire::DiskFill& fill, Use use) const {
  const uint64_t all = left(fill, use);
  return std::max(all, least_part(all, use));
}

uint64_t Marks::room_for_each(const wire::DiskFill& fill, Use use) const {
  const uint64_t all = left(fill, use);
  if (use == Use::incoming_beside_trash && all < 2 * servers_ * limits::space_under_way_blocks)
    return std::min(all / servers_,
                    std::max<uint64_t>(limits::io_blocks_max, left_of(total_ / 100, 2) / servers_));
  // The disk's own server may take all that is left, and the others must still fit above the mark.
  const uint64_t shared = use > Use::growth ? std::min(all, total_ - of(use)) : all;
  return std::clamp(shared / servers_, least_part(all, use),
                    std::max<uint64_t>(reserve_for_each(), limits::space_under_way_blocks));
}

}  // namespace sp::serve
