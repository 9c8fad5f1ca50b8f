// Seat: a column (map/coding.h) that a disk of this server is, or is to be, and what the disk has
// of it. A view of the map and the store of this moment: nobody keeps one beyond a turn.
#pragma once
#include <optional>
#include <set>

#include "cluster/stripe/names.h"
#include "storage/serve/context.h"

namespace sp::serve {

struct Seat {
  LocalDisk& disk;
  const map::Coding& coding;
  const map::Band& band;
  map::Column column;

  uint32_t k() const { return coding.data; }
  SetId set() const { return map::stored_as(column, k()); }
  bool serves() const { return band.columns[column.position] == disk.id; }  // else it is to be
  ObjectId object(const stripe::Stripe& stripe, bool head) const;
  bool is_open() const;  // it has its set record, of this life of the group
  // The blocks that it has under that number, damaged or not.
  stripe::BlockSet present(const stripe::Stripe& stripe, bool head) const;
  // The stripes of which it has anything, of the units in [from, to). `to` comes nearer where there
  // are more than `count_max`, and stays behind `from`.
  std::set<stripe::Stripe> stripes(stripe::Unit from, stripe::Unit& to, size_t count_max) const;
};
// Nothing: the row names that disk in neither list, or this process does not hold it.
std::optional<Seat> seat_of(Context& context, DiskId disk, map::Column column);
// Of a set that a store has. Nothing, too: it is no column, or of another life.
std::optional<Seat> seat_of(Context& context, LocalDisk& disk, SetId stored);

}  // namespace sp::serve
