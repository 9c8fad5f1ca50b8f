#include "cluster/map/id_lists.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <set>

#include "platform/io/random.h"

namespace sp::map {
namespace {

TEST_CASE("lists of ids stay apart and ascending when their keys share buckets") {
  io::SeededRandom random(1);
  IdLists lists;
  std::map<VolumeId, std::set<VolumeId>> model;
  for (int step = 0; step < 50'000; ++step) {
    const auto key = static_cast<VolumeId>(random.below(5000));
    const auto id = static_cast<VolumeId>(random.below(6));
    if (model[key].insert(id).second) {
      lists.add(key, id);
    } else {
      model[key].erase(id);
      lists.remove(key, id);
    }
  }
  for (const auto& [key, ids] : model) {
    REQUIRE(std::ranges::equal(lists.of(key), ids));
    for (const VolumeId id : ids) lists.remove(key, id);
  }
  CHECK(lists == IdLists());
}

}  // namespace
}  // namespace sp::map
