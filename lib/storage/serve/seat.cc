#include "storage/serve/seat.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "platform/base/planted.h"

namespace sp::serve {

ObjectId Seat::object(const stripe::Stripe& stripe, bool head) const {
  return head ? stripe::head_of(stripe, k(), column.position)
              : stripe::object_of(stripe, k(), column.position);
}

bool Seat::is_open() const {
  const auto record = disk.store->set_record(set());
  return record && ((record->epoch == k() && record->complete_to.packed() == coding.made) ||
                    SP_PLANTED_BUG(column_of_earlier_life));
}

stripe::BlockSet Seat::present(const stripe::Stripe& stripe, bool head) const {
  stripe::BlockSet blocks;
  const ObjectId id = object(stripe, head);
  if (disk.store->changed(id) == stripe.number)
    disk.store->add_present(id, 0, limits::blocks_per_object, blocks);
  return blocks;
}

// A store orders the objects of a layer by their shelf first: the range is a piece of each.
std::set<stripe::Stripe> Seat::stripes(stripe::Unit from, stripe::Unit& to,
                                       size_t count_max) const {
  std::set<stripe::Stripe> found;
  if (!is_open()) return found;
  count_max = std::max<size_t>(count_max, size_t{2} * stripe::shelves);  // of one unit
  for (ObjectId cursor{from.layer | map::hole_bit, 0};;) {
    const std::vector<ObjectId> next = disk.store->changed_objects(set(), {}, cursor, 1);
    if (next.empty()) break;
    cursor = next.front();
    const stripe::Stripe here = stripe::stripe_of(cursor, disk.store->changed(cursor), k());
    if (here.unit.layer > to.layer) break;
    const uint32_t shelf_begins = cursor.index & ~(stripe::places - 1);
    if (here.unit < from) {
      const uint64_t per_unit = stripe::kind_of(cursor) == stripe::Kind::data ? k() : 2;
      const uint64_t first = std::min<uint64_t>(from.index * per_unit, stripe::places);
      cursor.index = shelf_begins + static_cast<uint32_t>(first - 1);
    } else if (here.unit >= to) {
      cursor.index = shelf_begins + (stripe::places - 1);
    } else if (found.insert(here); found.size() > count_max) {
      to = found.rbegin()->unit;
      found.erase(found.lower_bound({to}), found.end());
    }
  }
  return found;
}

std::optional<Seat> seat_of(Context& context, DiskId id, map::Column column) {
  LocalDisk* const disk = context.disk(id);
  const map::Coding* const coding = map::coding_of(context.map(), column.band.group);
  const map::Band* const band = map::band_of(context.map(), column.band);
  if (disk == nullptr || coding == nullptr || band == nullptr || !context.holds(id) ||
      disk->store->failure() || column.position >= band->columns.size())
    return std::nullopt;
  if (band->columns[column.position] != id && band->wanted[column.position] != id)
    return std::nullopt;
  return Seat{*disk, *coding, *band, column};
}

std::optional<Seat> seat_of(Context& context, LocalDisk& disk, SetId stored) {
  const map::Coding* const coding = map::coding_of(context.map(), stored.group);
  if (coding == nullptr || !map::is_column(stored)) return std::nullopt;
  const auto seat = seat_of(context, disk.id, map::column_stored_as(stored, coding->data));
  if (!seat || &seat->disk != &disk || !seat->is_open()) return std::nullopt;
  return seat;
}

}  // namespace sp::serve
