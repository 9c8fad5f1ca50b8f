// Beacons of different releases apply the same commands, so placement has to give what it gave.
// The digests below feature level 9 come from a placement that compares every disk for every place.
#include <doctest/doctest.h>

#include "placement_cases.h"

namespace sp::map::test {

TEST_CASE("placement of generated requests is what released beacons compute") {
  const uint64_t digests[] = {0xf1f9ff9ddb95a5c9, 0x03ddc7ab94e16761, 0x9118f3a36e89779f,
                              0x79ab619628c79537};
  uint64_t seed = 0;
  for (const uint64_t pinned : digests) {
    uint64_t digest = 0;
    for (int i = 0; i < 250; ++i) digest = mix64(digest ^ digest_of_requests(seed++));
    CHECK(digest == pinned);
  }
}

TEST_CASE("placement of changing groups, coded or not, is what released beacons compute") {
  const uint64_t digests[] = {0x237832fb510bbb7b, 0xd94d9a99a99ed2a7, 0x2fa340d7e4b3466a,
                              0xaefe1fb5d6a709f9};
  uint64_t seed = 0;
  for (const uint64_t pinned : digests) {
    uint64_t digest = 0;
    for (int i = 0; i < 100; ++i, ++seed)
      if (level_of_changes(seed) == 8) digest = mix64(digest ^ digest_of_changes(seed));
    CHECK(digest == pinned);
  }
}

TEST_CASE("placement of changing groups is what every beacon of feature level 9 computes") {
  uint64_t digest = 0;
  for (uint64_t seed = 0; seed < 400; ++seed)
    if (level_of_changes(seed) == 9) digest = mix64(digest ^ digest_of_changes(seed));
  CHECK(digest == 0xa694e21fe8c7b476);
}

TEST_CASE("placement on 63 nodes is what released beacons compute") {
  CHECK(digest_of_large(24, 4096, 0, 0) == 0xcab85088c9520e85);
  CHECK(digest_of_large(24, 4096, 3, 0) == 0x331ce8ec2c05c05b);
  CHECK(digest_of_large(24, 4096, 7, 4) == 0x66ede772c27f6e6b);
  CHECK(digest_of_large(24, 4096, 0, 8) == 0xb80c2424b3d582a5);
  CHECK(digest_of_large(64, 32768, 7, 0) == 0xb8d93abed9b207c5);
  CHECK(digest_of_large(24, 16384, 0, 2) == 0x9359069d3cd6d4c1);
  CHECK(digest_of_large(64, 16384, 6, 4) == 0xa4d53bb0643319bf);
}

TEST_CASE("wide placement is what every beacon of feature level 9 computes") {
  uint64_t digest = 0;
  for (uint64_t seed = 0; seed < 300; ++seed)
    digest = mix64(digest ^ digest_of_requests(seed, true));
  CHECK(digest == 0xcffbd4ff7dcff5e9);
}

}  // namespace sp::map::test
