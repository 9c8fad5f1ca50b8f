// Which disks a server uses, and what it says of the others.
#include <doctest/doctest.h>

#include "storage/serve/strangers.h"

namespace sp::serve {
namespace {

map::Map cluster() {
  map::Map map;
  map.index = 500;
  map.cluster.feature_level = map::level_of_eras;
  map.eras[1] = {1, 11, 3, 1, 0};
  map.eras[2] = {2, 22, 400, 1, 0};
  map.disks[5].id = 5;
  map.disks[5].uuid = 50;
  map.disks[5].server = {ServiceKind::server, 1, 1};
  map.disks[5].up = true;
  map.disks[5].device = "/dev/sdx";
  return map;
}

DiskIdentity disk(map::Mark mark, bool holds_data = true) {
  DiskIdentity identity;
  identity.id = 5;
  identity.uuid = 50;
  identity.path = "/dev/sdy";
  identity.mark = mark;
  if (mark.era != 0) identity.eras = {{1, 11}, {mark.era, mark.era_id}};
  identity.keeps_mark = true;
  identity.holds_data = holds_data;
  return identity;
}

wire::StrangerKind kind_of(const std::optional<wire::Stranger>& stranger) {
  REQUIRE(stranger.has_value());
  CHECK_EQ(stranger->device, "/dev/sdy");
  CHECK_FALSE(stranger->why.empty());
  return stranger->kind;
}

}  // namespace

TEST_CASE("disks of this life are used, new ones and those of older versions too") {
  const map::Map map = cluster();
  CHECK_FALSE(judge(map, disk({1, 1, 11, 300})));
  CHECK_FALSE(judge(map, disk({1, 2, 22, 500})));
  CHECK_FALSE(judge(map, disk({})));  // known by its uuid
  DiskIdentity fresh = disk({}, false);
  fresh.uuid = 99;
  CHECK_FALSE(judge(map, fresh));
}

TEST_CASE("disks of another life, of a newer day, or of nobody are named") {
  const map::Map map = cluster();
  CHECK(kind_of(judge(map, disk({1, 2, 22, 501}))) == wire::StrangerKind::newer_state);
  CHECK(kind_of(judge(map, disk({1, 1, 11, 401}))) == wire::StrangerKind::newer_state);
  DiskIdentity other = disk({1, 1, 77, 300});
  other.uuid = 99;
  other.eras = {{1, 77}};
  CHECK(kind_of(judge(map, other)) == wire::StrangerKind::other_life);
  other.mark = {};
  CHECK(kind_of(judge(map, other)) == wire::StrangerKind::unknown);
}

TEST_CASE("a copy of a disk, and another one with its number, are told from it") {
  map::Map map = cluster();
  const ServiceId owner{ServiceKind::server, 1, 1}, other{ServiceKind::server, 2, 1};
  CHECK_FALSE(find_double(map, owner, disk({})));
  const auto copy = find_double(map, other, disk({}));
  CHECK(kind_of(copy) == wire::StrangerKind::twice);
  CHECK(copy->why.find("a copy of it") != std::string::npos);
  DiskIdentity blank = disk({}, false);
  blank.uuid = 99;
  CHECK(find_double(map, other, blank)->why.find("another one") != std::string::npos);
  map.disks[5].up = false;
  CHECK_FALSE(find_double(map, other, disk({})));
  CHECK(find_double(map, other, blank)->why.find("which is down") != std::string::npos);
  // The cluster's own comes before a blank one, and the one that served last before its copy.
  CHECK(is_better(map, disk({}), blank));
  CHECK(is_better(map, disk({1, 2, 22, 450}), disk({1, 2, 22, 449})));
  CHECK_FALSE(is_better(map, disk({1, 2, 22, 450}), disk({1, 2, 22, 450})));
}

}  // namespace sp::serve
