// Which disk set has an object while the sets of a group split. Pure arithmetic.
//
// A group begins with n sets, a power of two. Object i of a volume is on set (start + i) mod n. The
// *span* of a set is that modulus. A split doubles the span m of one set s: the objects for which
// (start + i) mod 2m is s + m go to the new set of that index. The sets split in the order of their
// indices, so the number of sets gives the span of each (linear hashing: Litwin, 1980).
//
// The upper bits of `start` follow from its lower ones, start mod n, and those follow from the
// index of an object and any set that it ever had. So a store splits a set without knowing volumes,
// and can bring a set number from before a split up to date.
#pragma once
#include <algorithm>
#include <bit>
#include <cstdint>

#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp {

// Both are 0 for a set that was never split.
struct SetSpan {
  uint16_t first = 0;  // n
  uint16_t count = 0;  // m
  bool operator==(const SetSpan&) const = default;

  constexpr bool is_valid_for(SetId set) const {
    if (first == 0) return count == 0;
    return std::has_single_bit(first) && std::has_single_bit(count) && first < count &&
           set.index < count;
  }
};

// `low` is start mod n. Repeating its bits spaces the n starts evenly over any number of sets.
constexpr uint32_t start_of(uint32_t low, uint32_t first_count) {
  uint32_t start = 0;
  for (uint32_t digit = 1; first_count > 1 && digit < limits::sets_per_group_max;
       digit *= first_count)
    start += low * digit;
  return start;
}

// The set of this span that has the object. `ever`: a set that has or had it.
constexpr SetId set_at_span(SetId ever, uint32_t object_index, SetSpan span) {
  if (span.first == 0) return ever;
  const uint32_t low = (ever.index - object_index) & (span.first - 1U);
  const uint32_t index = (start_of(low, span.first) + object_index) & (span.count - 1U);
  return {ever.group, static_cast<uint16_t>(index)};
}

// The modulus of a set in a group that has `set_count` sets.
constexpr uint32_t modulus_of(uint32_t set_index, uint32_t set_count) {
  const uint32_t whole = std::bit_floor(set_count);
  return set_index >= whole || set_index < set_count - whole ? 2 * whole : whole;
}

// The set that had this one's objects while its span was `count`.
constexpr SetId set_before_split(SetId set, uint32_t count) {
  return {set.group, static_cast<uint16_t>(set.index & (count - 1))};
}

// What the spans of some sets say of their group.
struct SetCount {
  uint32_t first = 0;  // n; 0: no split is known
  uint32_t least = 0;  // the group has at least this many sets

  constexpr void note(SetId set, SetSpan span) {
    if (span.first == 0) return;
    const uint32_t before = span.count / 2U;
    first = span.first;
    least = std::max(least, before + set.index % before + 1);
  }
};

}  // namespace sp
