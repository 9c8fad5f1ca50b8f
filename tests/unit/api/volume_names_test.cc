#include "api/volume_names.h"

#include <doctest/doctest.h>

#include "cluster/map/field_codec.h"

namespace sp::api {

TEST_CASE("a volume is found by the name that it has now, whatever was remembered") {
  map::Map map;
  const auto put = [&](VolumeId id, const char* name) {
    map.volumes[id].id = id;
    map.volumes[id].name = name;
  };
  VolumeNames names;
  const auto found = [&](const char* name) {
    const map::Volume* const row = names.find(map, name);
    return row == nullptr ? 0 : row->id;
  };
  put(1, "a"), put(2, "b"), put(3, "");
  CHECK_EQ(found("a"), 1);
  CHECK_EQ(found("c"), 0);
  CHECK_EQ(found(""), 0);
  put(4, "c");
  CHECK_EQ(found("c"), 4);
  put(1, "x"), put(2, "a");  // renamed, one to what the other was
  CHECK_EQ(found("a"), 2);
  CHECK_EQ(found("x"), 1);
  CHECK_EQ(found("b"), 0);
  map.volumes.erase(2);
  CHECK_EQ(found("a"), 0);
  for (VolumeId id = 10; id < 3000; ++id) put(id, std::to_string(id).c_str());
  CHECK_EQ(found("2999"), 2999);
  map.volumes.clear();
  put(5000, "a");
  CHECK_EQ(found("2999"), 0);
  CHECK_EQ(found("a"), 5000);
  map::Map other;
  other.volumes[7].id = 7;
  other.volumes[7].name = "a";
  CHECK_EQ(names.find(other, "a")->id, 7);
}

TEST_CASE("names that follow the changes of a map are found without a search") {
  map::Map map;
  VolumeNames names;
  const auto put = [&](VolumeId id, const std::string& name) {
    map.volumes[id] = {.id = id, .name = name};
    return map::to_change(map.volumes[id]);
  };
  const auto found = [&](const char* name) {
    const map::Volume* const row = names.find(map, name);
    return row == nullptr ? 0 : row->id;
  };
  put(1, "a");
  names.follow(map, {put(2, "b")});
  CHECK_EQ(found("a"), 1);
  names.follow(map, {put(1, "x"), put(2, "a"), put(3, "b")});
  CHECK_EQ(found("a"), 2);
  CHECK_EQ(found("b"), 3);
  for (int i = 0; i < 3000; ++i) names.follow(map, {put(3, std::to_string(i))});
  CHECK_EQ(found("b"), 0);
  CHECK_EQ(found("2999"), 3);
  CHECK_EQ(found("x"), 1);
  put(1, "untold");
  CHECK_EQ(found("untold"), 0);  // only a search would find it
  names.follow(map, {});
  CHECK_EQ(found("untold"), 1);
}

}  // namespace sp::api
