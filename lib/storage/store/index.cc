#include "storage/store/index.h"

#include <algorithm>
#include <utility>

namespace sp::store {

const Object::Tombstone Object::no_tombstone;

template <class Change>
void Object::change_tombstone(const Change& change) {
  const auto bytes = [this] {
    return tombstone_ ? sizeof(Tombstone) + tombstone_->ranges.capacity() * sizeof(DiscardRange)
                      : 0;
  };
  pool_.other_bytes -= bytes();
  if (!tombstone_) tombstone_ = std::make_unique<Tombstone>();
  change(*tombstone_);
  if (!has_tombstone() && tombstone_->lsn == 0) tombstone_.reset();
  pool_.other_bytes += bytes();
}

Object::~Object() {
  if (tombstone_) change_tombstone([](Tombstone& tombstone) { tombstone = {}; });
  blocks_.clear(pool_);
}

Version Object::discarded(uint32_t block) const {
  const auto after = std::ranges::upper_bound(ranges(), block, {}, &DiscardRange::first);
  if (after == ranges().begin()) return {};
  const DiscardRange& range = *std::prev(after);
  return block < range.end() ? range.version : Version{};
}

void Object::add_range(uint32_t first, uint32_t count, Version version) {
  // Rebuilt from its pieces: where two overlap, the newer stays. At most one range per block, so
  // this is bounded.
  std::vector<DiscardRange> out;
  out.reserve(ranges().size() + 2);
  const auto append = [&out](uint32_t from, uint32_t to, Version v) {
    if (from >= to) return;
    if (!out.empty() && out.back().end() == from && out.back().version == v)
      out.back().count = static_cast<uint16_t>(out.back().count + (to - from));
    else
      out.push_back({static_cast<uint16_t>(from), static_cast<uint16_t>(to - from), v});
  };
  uint32_t at = first;  // everything of the new range before here is in `out`
  const uint32_t end = first + count;
  for (const DiscardRange& range : ranges()) {
    if (range.end() > first) {
      const uint32_t low = std::clamp<uint32_t>(range.first, first, end);
      const uint32_t high = std::clamp<uint32_t>(range.end(), first, end);
      append(range.first, std::min(range.end(), first), range.version);
      append(at, low, version);
      append(low, high, std::max(version, range.version));
      at = std::max(at, high);
      append(std::max<uint32_t>(range.first, end), range.end(), range.version);
    } else {
      append(range.first, range.end(), range.version);
    }
  }
  append(at, end, version);
  set_ranges(std::move(out));
}

void Object::set_ranges(std::vector<DiscardRange> ranges) {
  if (!tombstone_ && ranges.empty()) return;
  change_tombstone([&ranges](Tombstone& tombstone) { tombstone.ranges = std::move(ranges); });
}

void Object::set_floor(Version floor) {
  if (floor == this->floor()) return;
  change_tombstone([floor](Tombstone& tombstone) { tombstone.floor = floor; });
}

void Object::set_tombstone_in_log(uint64_t lsn, uint32_t bytes) {
  if (!tombstone_ && lsn == 0) return;
  change_tombstone([lsn, bytes](Tombstone& tombstone) {
    tombstone.lsn = lsn;
    tombstone.bytes = bytes;
  });
}

void Object::forget_ranges(Version passed) {
  if (!tombstone_) return;
  change_tombstone([passed](Tombstone& tombstone) {
    std::erase_if(tombstone.ranges,
                  [passed](const DiscardRange& range) { return range.version <= passed; });
    if (tombstone.floor <= passed) tombstone.floor = Version{};
  });
}

}  // namespace sp::store
