#include "storage/serve/fences.h"

#include <doctest/doctest.h>

namespace sp::serve {
namespace {

// A set of three copies, followed from before the first attachment.
struct FollowedSet {
  FollowedSet() {
    row.activated = true;
    row.acting = row.base = {1, 2, 3};
    follow();
  }
  void follow(bool here = true) { fences.follow(map, row, 2, here); }
  void leave_alone() {
    row.acting = {1};
    ++row.revision;
    follow();
  }
  map::Map map;
  map::DiskSet row;
  Fences fences;
};

TEST_CASE("a fence is open until it is settled, in whichever order the two are learnt") {
  FollowedSet set;
  set.fences.add(2, 7, 1, 5);
  set.fences.settle(1);
  CHECK(set.fences.is_open(7, 5));
  CHECK_FALSE(set.fences.is_open(7, 6));
  CHECK_FALSE(set.fences.is_open(8, 0));
  set.fences.settle(3);
  CHECK_FALSE(set.fences.is_open(7, 0));
  set.fences.add(3, 7, 2, 5);
  CHECK_FALSE(set.fences.is_open(7, 0));
  CHECK(set.fences.knows_all());
}

TEST_CASE("fences from before the first map are unknown until they are settled") {
  FollowedSet set;
  set.fences = {};
  set.map.cluster.generation_last = 4;
  set.follow();
  set.fences.settle(3);
  CHECK_FALSE(set.fences.knows_all());
  set.fences.settle(4);
  CHECK(set.fences.knows_all());
}

TEST_CASE("an attachment that never saw the set decide is harmless, unless maps were skipped") {
  FollowedSet set;
  set.map.cluster.generation_last = 4;
  set.leave_alone();
  set.map.cluster.generation_last = 9;
  bool skipped = true;
  SUBCASE("one change of the row") { ++set.row.revision, skipped = false; }
  SUBCASE("two") { set.row.revision += 2; }
  SUBCASE("min_copies may have been lowered for a while") { set.fences.lost_track(); }
  set.follow();
  set.fences.add(1, 7, 4, 9);
  set.fences.add(2, 8, 5, 9);
  set.fences.add_unknown(3, 6);
  CHECK(set.fences.is_open(7, 0));
  CHECK_EQ(set.fences.is_open(8, 0), skipped);
  CHECK_EQ(set.fences.knows_all(), !skipped);
}

TEST_CASE("fences that are not listed count as unknown") {
  FollowedSet set;
  SUBCASE("too many") {
    for (VolumeId volume = 1; volume <= 5000; ++volume) set.fences.add(volume, volume, 1, 1);
  }
  SUBCASE("no copy is here") {
    set.follow(false);
    set.fences.add(5000, 1, 1, 1);
  }
  set.fences.settle(4999);
  CHECK_FALSE(set.fences.knows_all());
  set.fences.settle(5000);
  CHECK(set.fences.knows_all());
}

}  // namespace
}  // namespace sp::serve
