// Whether a moment lies in the past of a map, and whose a disk's number is.
#include <doctest/doctest.h>

#include "cluster/map/disk_rules.h"
#include "cluster/map/era.h"

namespace sp::map {
namespace {

// Eras 1 to 3 began behind index 0, 100 and 200; now it is 250.
Map map_of_eras() {
  Map map;
  map.index = 250;
  map.cluster.feature_level = level_of_eras;
  map.cluster.incarnation = 2;
  map.eras[1] = {1, 11, 0, 1, 0};
  map.eras[2] = {2, 22, 100, 1, 0};
  map.eras[3] = {3, 33, 200, 2, 0};
  return map;
}

}  // namespace

TEST_CASE("a mark of each moment of a map lies in its past") {
  const Map map = map_of_eras();
  CHECK(mark_of(map) == Mark{2, 3, 33, 250});
  for (const Mark& mark : {Mark{1, 1, 11, 1}, Mark{1, 1, 11, 100}, Mark{1, 2, 22, 101},
                           Mark{1, 2, 22, 200}, Mark{2, 3, 33, 201}, mark_of(map)})
    CHECK(kinship(map, mark) == Kinship::past);
}

TEST_CASE("a map of an older day does not know what came later, and never will once it goes on") {
  Map old = map_of_eras();
  old.index = 230;
  const Mark later = mark_of(map_of_eras());
  CHECK(kinship(old, later) == Kinship::ahead);
  CHECK(kinship(old, {2, 4, 44, 300}) == Kinship::ahead);
  old.eras[4] = {4, 45, 230, 2, 0};  // another leader than then
  old.index = 231;
  CHECK(kinship(old, later) == Kinship::foreign);
  CHECK(kinship(old, {2, 4, 44, 231}) == Kinship::foreign);
  old.index = 9999;
  CHECK(kinship(old, later) == Kinship::foreign);
}

TEST_CASE("a cluster that was made anew knows nothing of the one before it") {
  Map anew;
  anew.index = 5000;
  anew.cluster.feature_level = level_of_eras;
  anew.eras[1] = {1, 77, 1, 1, 0};
  CHECK(kinship(anew, {1, 1, 11, 50}) == Kinship::foreign);
  CHECK(kinship(anew, {1, 7, 12, 900}) == Kinship::ahead);  // until it has had so many leaders
  anew.eras[7] = {7, 78, 4000, 1, 0};
  CHECK(kinship(anew, {1, 7, 12, 900}) == Kinship::foreign);
}

TEST_CASE("before the first era, and of eras that are forgotten, the index alone tells") {
  Map map = map_of_eras();
  CHECK(kinship(map, {1, 0, 0, 0}) == Kinship::past);
  CHECK(kinship(map, {1, 0, 0, 40}) == Kinship::foreign);  // the first era began behind 0
  map.eras.erase(1);
  CHECK(kinship(map, {1, 1, 11, 100}) == Kinship::past);
  CHECK(kinship(map, {1, 1, 11, 101}) == Kinship::foreign);
  map.eras.clear();
  CHECK(kinship(map, {1, 0, 0, 250}) == Kinship::past);
  CHECK(kinship(map, {1, 0, 0, 251}) == Kinship::ahead);
}

TEST_CASE("a number stays with its disk while that is merely away") {
  Map map;
  map.cluster.feature_level = level_of_firm_numbers;
  const ServiceId here{ServiceKind::server, 1, 1}, beside{ServiceKind::server, 1, 2},
      there{ServiceKind::server, 2, 1};
  Disk known;
  known.id = 5;
  known.uuid = 50;
  known.server = here;
  known.up = true;
  map.disks[5] = known;
  Disk copy = known, other = known;
  other.uuid = 51;
  CHECK(may_stand_for(map, here, other));  // its own server has replaced it
  CHECK_FALSE(may_stand_for(map, there, copy));
  CHECK_FALSE(may_stand_for(map, there, other));
  CHECK_FALSE(may_stand_for(map, beside, copy));
  map.disks[5].up = false;
  CHECK(may_stand_for(map, there, copy));  // the drive has moved
  CHECK(may_stand_for(map, beside, other));
  CHECK_FALSE(may_stand_for(map, there, other));
  map.disks[5].failure = "dead";
  CHECK(may_stand_for(map, there, other));
  map.disks[5] = known;
  map.cluster.feature_level = level_of_firm_numbers - 1;
  CHECK(may_stand_for(map, there, copy));  // as older nodes decide
  CHECK_FALSE(may_stand_for(map, there, other));
}

}  // namespace sp::map
