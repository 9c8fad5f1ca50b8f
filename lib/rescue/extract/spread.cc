#include "rescue/extract/spread.h"

#include <algorithm>
#include <bit>
#include <set>
#include <tuple>

#include "cluster/map/striping.h"
#include "cluster/stripe/names.h"

namespace sp::bare {

namespace {

using stripe::Kind;

uint32_t low_index(ObjectId stored) { return stored.index & (stripe::places - 1); }

// Of a note: the object that it is about.
uint32_t index_of(const Sighting& one, uint32_t set_count) {
  if (stripe::kind_of(one.object) != Kind::notes) return one.object.index;
  return stripe::noted_by({one.object, one.block}, set_count).index;
}

uint16_t shift_in(const Sighting& one, uint32_t set_count) {
  return stripe::shift_of(low_index(one.object), one.set, set_count);
}

// Disks have a record of each set that they are a member of, also of an empty one.
uint32_t sets_at_least(const Disks& disks, const std::vector<Sighting>& in_sets) {
  uint32_t last = 0;
  for (const Sighting& one : in_sets) last = std::max<uint32_t>(last, one.set.index);
  for (const BareDisk& disk : disks.disks) {
    if (!disk.store) continue;
    for (const store::SetRecord& record : disk.store->sets())
      if (record.set.group == in_sets.front().set.group && !map::is_column(record.set))
        last = std::max<uint32_t>(last, record.set.index);
  }
  return std::bit_ceil(last + 1);
}

struct Columns {
  std::set<uint32_t> places, units;  // of data, and of parity
  bool have(uint32_t place) const {
    return places.contains(place) || units.contains(place / 2) || units.contains(place / 4) ||
           units.contains(place / 8);
  }
};

uint32_t count_sets(const Disks& disks, const std::vector<Sighting>& in_sets,
                    const Columns& columns) {
  const GroupId group = in_sets.front().set.group;
  if (disks.map && disks.map->groups.contains(group)) return disks.map->groups.at(group).set_count;
  const uint32_t least = sets_at_least(disks, in_sets);
  std::tuple<int64_t, uint32_t, uint32_t> best{1, 0, least};  // the lowest counts
  for (uint32_t count = least; count <= map::coded_sets_max; count *= 2) {
    const uint16_t shift = shift_in(in_sets.front(), count);
    int64_t found = 0;
    uint32_t last = 0;
    for (const Sighting& one : in_sets) {
      if (shift_in(one, count) != shift) return std::get<2>(best);  // nor will more sets do
      if (stripe::kind_of(one.object) != Kind::notes) continue;
      last = std::max(last, index_of(one, count));
      found += columns.have(index_of(one, count) + shift) ? 1 : 0;
    }
    best = std::min(best, {-found, last, count});
  }
  return std::get<2>(best);
}

// Any set that an object ever had tells where all objects of the layer are.
Spread spread_after_splits(const std::vector<Sighting>& in_sets, const Columns& columns,
                           SetCount known) {
  const Sighting& any = in_sets.front();
  const uint32_t start = start_of(shift_in(any, known.first), known.first);
  const map::Striping striping{{any.set.group, static_cast<uint16_t>(start)}, known.least};
  Spread spread{known.least, {}};
  const auto add = [&](uint32_t index) { spread.objects.emplace(index, striping.set_of(index)); };
  for (const Sighting& one : in_sets)
    add(index_of(one, modulus_of(striping.set_of(one.object.index).index, known.least)));
  for (const uint32_t place : columns.places) {
    const uint32_t shift = start % modulus_of(place % std::bit_floor(known.least), known.least);
    if (place >= shift) add(place - shift);
  }
  return spread;
}

}  // namespace

uint64_t Spread::end_bytes() const {
  return objects.empty() ? 0 : (uint64_t{objects.rbegin()->first} + 1) * limits::object_bytes;
}

Spread spread_of(const Disks& disks, const std::vector<Sighting>& seen) {
  std::vector<Sighting> in_sets;
  Columns columns;
  for (const Sighting& one : seen) {
    const Kind kind = stripe::kind_of(one.object);
    if (kind == Kind::data) columns.places.insert(low_index(one.object));
    if (kind == Kind::parity) columns.units.insert(low_index(one.object) / 2);
    if (kind == Kind::content || kind == Kind::holes || kind == Kind::notes) in_sets.push_back(one);
  }
  Spread spread;
  if (in_sets.empty()) return spread;
  if (const auto split = disks.splits.find(in_sets.front().set.group); split != disks.splits.end())
    return spread_after_splits(in_sets, columns, split->second);
  const uint32_t count = spread.set_count = count_sets(disks, in_sets, columns);
  for (const Sighting& one : in_sets) spread.objects.emplace(index_of(one, count), one.set);
  // A column tells of an object even when no disk here has its set.
  const uint16_t shift = shift_in(in_sets.front(), count);
  for (const uint32_t place : columns.places)
    if (place >= shift)
      spread.objects.emplace(
          place - shift, SetId{in_sets.front().set.group, static_cast<uint16_t>(place % count)});
  return spread;
}

}  // namespace sp::bare
