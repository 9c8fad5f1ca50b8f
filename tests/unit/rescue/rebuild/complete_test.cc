// Which copies a rebuilt state takes for complete.
#include <doctest/doctest.h>

#include "rescue/rebuild/complete.h"

using namespace sp;
using namespace sp::rescue;

namespace {

using Disks = std::vector<DiskId>;

constexpr Version old_write(5, 10), new_write(5, 11);

map::DiskSet row_of(uint32_t epoch, bool activated, Disks acting, Disks base) {
  map::DiskSet row;
  row.id = {1, 0};
  row.epoch = epoch;
  row.activated = activated;
  row.acting = std::move(acting);
  row.base = std::move(base);
  row.target = {1, 2, 3};
  return row;
}

SetFacts copy(uint32_t epoch, bool recovering = false, Version newest = old_write) {
  return {{1, 0}, epoch, recovering, newest};
}

Disks complete(const map::DiskSet& row, const Copies& here) {
  return complete_copies(row, 2, here).disks;
}

}  // namespace

TEST_CASE("where no disk knows a newer epoch, the base of the state is complete") {
  const auto row = row_of(5, true, {1, 2}, {1, 2});
  CHECK(complete(row, {}) == Disks{1, 2});
  CHECK(complete(row, {{1, copy(5)}, {2, copy(5)}, {3, copy(5, true)}}) == Disks{1, 2});
  CHECK(complete(row, {{3, copy(4)}}) == Disks{1, 2});
}

TEST_CASE("a copy that is older than the state says is not complete") {
  const auto row = row_of(5, true, {1, 2}, {1, 2});
  CHECK(complete(row, {{1, copy(4)}, {2, copy(5)}}) == Disks{2});
  CHECK(complete(row, {{1, copy(5, true)}, {2, copy(5)}}) == Disks{2});
  CHECK(complete(row, {{1, copy(0, false, {})}, {2, copy(5)}}) == Disks{2});
  // Nobody has written to a new set yet.
  const auto fresh = row_of(1, false, {1, 2, 3}, {1, 2, 3});
  const Copies blank{{1, copy(0, false, {})}, {2, copy(0, false, {})}, {3, copy(0, false, {})}};
  CHECK(complete(fresh, blank) == Disks{1, 2, 3});
}

TEST_CASE("an activation that the state has not heard of may have left copies behind") {
  const auto row = row_of(6, false, {2, 3}, {1, 2, 3});
  CHECK(complete(row, {{1, copy(5)}, {2, copy(6)}, {3, copy(6)}}) == Disks{2, 3});
  CHECK(complete(row, {{2, copy(6)}, {3, copy(6)}}) == Disks{2, 3});
  // Nothing shows that they have not begun.
  CHECK(complete(row, {{1, copy(5)}}) == Disks{2, 3});
  // One of them has not begun: nothing was decided in this epoch.
  CHECK(complete(row, {{1, copy(5)}, {2, copy(6)}, {3, copy(5)}}) == Disks{1, 2, 3});
  // Too few to decide anything.
  const auto alone = row_of(6, false, {2}, {1, 2, 3});
  CHECK(complete(alone, {{1, copy(5)}, {2, copy(6)}, {3, copy(5)}}) == Disks{1, 2, 3});
}

TEST_CASE("where disks know a newer epoch, those that act in it are complete") {
  const auto row = row_of(5, true, {1, 2, 3}, {1, 2, 3});
  CHECK(complete(row, {{1, copy(5)}, {2, copy(7)}, {3, copy(7)}}) == Disks{2, 3});
  CHECK(complete(row, {{1, copy(7, true)}, {2, copy(7)}, {3, copy(7)}}) == Disks{2, 3});
  // Its recovery had just ended, and it was left out for a moment.
  CHECK(complete(row, {{1, copy(7)}, {2, copy(7, false, new_write)}}) == Disks{2});
}

TEST_CASE("where no complete copy is here, the set waits for one that is away") {
  const auto row = row_of(5, true, {1, 2, 3}, {1, 2, 3});
  const Complete found = complete_copies(row, 2, {{1, copy(6, true)}, {2, copy(6, true)}});
  CHECK(found.disks == Disks{3});
  CHECK_FALSE(found.known);
  const Complete none =
      complete_copies(row, 2, {{1, copy(6, true)}, {2, copy(6, true)}, {3, copy(6, true)}});
  CHECK(none.disks == Disks{1, 2, 3});
  CHECK_FALSE(none.known);
}
