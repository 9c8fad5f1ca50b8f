#include "storage/serve/layer_cache.h"

#include <doctest/doctest.h>

namespace sp::serve {
namespace {

bool no_layer_is_deleted(VolumeId) { return false; }

TEST_CASE("layer cache: it stays within its budget, and mostly keeps what is in use") {
  LayerCache<int> cache(100'000, SIZE_MAX);
  const LayerKey hot{1, 500, 7};
  int misses = 0;
  for (uint32_t i = 0; i < 5000; ++i) {
    if (cache.find(hot) == nullptr) cache.put(hot, ++misses, 0, no_layer_is_deleted);
    cache.put({1, i * 7919 % 5000, 1}, 0, i % 1000, no_layer_is_deleted);
    REQUIRE_LE(cache.bytes(), 100'000);
  }
  CHECK(cache.is_full());
  CHECK_LE(misses, 2);
  cache.retire(1);
  CHECK_EQ(cache.bytes(), 0);
}

TEST_CASE("layer cache: an index or an owner is erased without its neighbours") {
  LayerCache<int> cache(100'000, SIZE_MAX);
  for (const LayerKey key : {LayerKey{1, 1, 5}, {1, 2, 5}, {1, 2, 6}, {1, 3, 5}, {2, 2, 5}})
    cache.put(key, 0, 0, no_layer_is_deleted);
  const uint64_t each = cache.bytes() / 5;
  cache.erase_index(1, 2);
  CHECK_EQ(cache.bytes(), 3 * each);
  CHECK(cache.find({1, 2, 6}) == nullptr);
  cache.retire(1);
  CHECK_EQ(cache.bytes(), each);
  CHECK(cache.find({2, 2, 5}) != nullptr);
}

TEST_CASE("layer cache: many entries of an owner are freed in steps") {
  LayerCache<int> cache(1'000'000, SIZE_MAX);
  for (uint32_t index = 0; index < 1000; ++index)
    cache.put({1, index, 1}, 0, 0, no_layer_is_deleted);
  cache.retire(1);
  CHECK_GT(cache.bytes(), 0);
  for (int step = 0; step < 3; ++step) cache.free_retired();
  CHECK_EQ(cache.bytes(), 0);
}

TEST_CASE("layer cache: snapshots that rotate do not fill it") {
  LayerCache<int> cache(1'000'000, SIZE_MAX);
  for (VolumeId layer = 1; layer <= 1000; ++layer)
    for (uint32_t index = 0; index < 10; ++index)
      cache.put({1, index, layer}, 0, 0, [layer](VolumeId other) { return other < layer; });
  CHECK_LT(cache.bytes(), 10'000);
}

}  // namespace
}  // namespace sp::serve
