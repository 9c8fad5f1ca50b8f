// What a target service makes of the map.
#include "access/target/view.h"

#include <doctest/doctest.h>

#include "cluster/map/map.h"

namespace sp::target::test {

TEST_CASE("hosts are told to discard in units of 64 KiB, or as a tag says") {
  map::Map map;
  map.target_groups["san"] = {"san", map::Protocol::iscsi, 1};
  map.volumes[1] = {.id = 1, .size_bytes = 1 << 20};
  map.exports[1] = {.volume = 1, .group = "san", .number = 1};
  const auto told = [&map](const std::string& tag) {
    map.volumes[1].tags.clear();
    if (!tag.empty()) map.volumes[1].tags["discard-granularity"] = tag;
    const View view = view_of(map, map::Protocol::iscsi, 0);
    return view.groups.at("san").exports.at(1).discard_granularity_bytes;
  };
  CHECK(told("") == 65536);
  CHECK(told("4096") == 4096);
  CHECK(told("1M") == 1 << 20);
  for (const char* wrong : {"0", "512", "12k", "2M", "8G", "large"}) CHECK(told(wrong) == 65536);
}

}  // namespace sp::target::test
