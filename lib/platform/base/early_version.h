// Early versions: the names of direct writes that have no place in the order of their set yet
// (storage/serve/grants.h). An early version consists of the number of a grant, and of the client's
// count of writes under that grant. So it is the same on every copy. It is greater than the
// versions of all epochs, so no decision reaches it. Pure.
#pragma once
#include <cstdint>

#include "platform/base/ids.h"

namespace sp {

using GrantNumber = uint32_t;  // within one disk set; 0: none

constexpr Version early_version_first(Version::epoch_max + 1, 0);
constexpr uint32_t early_count_bits = 20;
constexpr uint32_t early_count_max = (1u << early_count_bits) - 1;
constexpr GrantNumber grant_number_max = UINT32_MAX - 1;  // a version of all ones means "unknown"

// Writes count from 1. The count 0 stands for the grant itself.
constexpr Version early_version(GrantNumber grant, uint32_t count) {
  return Version::from_packed(early_version_first.packed() | uint64_t{grant} << early_count_bits |
                              count);
}

constexpr bool is_early(Version version) { return version >= early_version_first; }

constexpr GrantNumber grant_of(Version early) {
  return static_cast<GrantNumber>(early.packed() >> early_count_bits);
}

static_assert(grant_of(early_version_first) == 0);
static_assert(grant_of(early_version(grant_number_max, early_count_max)) == grant_number_max);

}  // namespace sp
