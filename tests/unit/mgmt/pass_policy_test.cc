#include "mgmt/moves/pass_policy.h"

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using sp::mgmt::PassPolicy;

TEST_CASE("a move whose passes get smaller keeps its place, however many it needs") {
  for (const uint64_t percent : {10, 60, 90, 97}) {
    PassPolicy policy(false);
    for (uint64_t bytes = uint64_t{1} << 40; bytes > 1 << 20; bytes = bytes * percent / 100) {
      policy.add_pass({bytes, 1min});
      REQUIRE_FALSE(policy.has_stalled());
    }
  }
}

TEST_CASE("a move that catches up after a burst of writes has not stalled") {
  PassPolicy policy(false);
  for (const uint64_t mib : {100, 8000, 4000, 2000, 1000, 500, 250})
    policy.add_pass({mib << 20, 1min});
  CHECK(policy.is_outrun());
  CHECK_FALSE(policy.has_stalled());
}

TEST_CASE("a move has stalled while its passes only vary") {
  PassPolicy policy(false);
  for (const uint64_t mib : {9000, 1000, 1400, 990, 1300, 980, 970})
    policy.add_pass({mib << 20, 1min});
  CHECK_FALSE(policy.has_stalled());
  policy.add_pass({1100U << 20, 1min});
  CHECK(policy.has_stalled());
  SUBCASE("until one is smaller") { policy.add_pass({500U << 20, 1min}); }
  SUBCASE("until its next turn") { policy.restart(); }
  CHECK_FALSE(policy.has_stalled());
}

TEST_CASE("a move holds writes only after a pass that was small or quick") {
  PassPolicy policy(true);
  CHECK_EQ(policy.hold_ms(), 0);
  policy.add_pass({2U << 20, 301ms});
  CHECK_EQ(policy.hold_ms(), 0);
  SUBCASE("small") { policy.add_pass({1U << 20, 1min}); }
  SUBCASE("quick") { policy.add_pass({1U << 30, 300ms}); }
  CHECK_EQ(policy.hold_ms(), 600);
  policy.forget_last_pass();
  CHECK_EQ(policy.hold_ms(), 0);
}

TEST_CASE("a move whose passes are too long for a short hold gets a longer one") {
  for (const PassPolicy::Pass pass : {PassPolicy::Pass{16U << 20, 1min}, {1U << 30, 1s}}) {
    PassPolicy policy(true);
    for (int i = 0; i < 10; ++i) {
      CHECK_EQ(policy.hold_ms(), 0);
      policy.add_pass(pass);
      CHECK_FALSE(policy.is_outrun());
    }
    CHECK_EQ(policy.hold_ms(), 2400);
  }
}

TEST_CASE("the hold of a move doubles when it expires, and never follows another hold") {
  PassPolicy policy(true);
  for (const uint32_t hold_ms : {600, 1200, 2400, 3000, 3000, 3000}) {
    CHECK_FALSE(policy.has_stalled());
    policy.add_pass({});
    CHECK_EQ(policy.hold_ms(), hold_ms);
    CHECK_EQ(policy.add_expired_hold() > 2s, hold_ms == 3000);
    CHECK_EQ(policy.hold_ms(), 0);
  }
  CHECK(policy.has_stalled());
}

TEST_CASE("after the longest holds have expired, a move demands shorter passes for a while") {
  PassPolicy policy(false);
  for (int i = 0; i < 40; ++i) CHECK(policy.add_expired_hold() <= 10s);
  for (int i = 0; i < 5; ++i) {
    policy.add_pass({1U << 30, 300ms});
    CHECK_EQ(policy.hold_ms(), 0);
  }
  policy.add_pass({1U << 30, 300ms});
  CHECK_NE(policy.hold_ms(), 0);
}
