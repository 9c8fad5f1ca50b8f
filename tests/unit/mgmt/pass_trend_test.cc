#include "mgmt/jobs/pass_trend.h"

#include <doctest/doctest.h>

TEST_CASE("a move whose passes get smaller keeps its place, however many it needs") {
  for (const uint64_t percent : {10, 60, 90, 97}) {
    sp::replicate::PassTrend trend;
    for (uint64_t bytes = uint64_t{1} << 40; bytes > 1 << 20; bytes = bytes * percent / 100) {
      trend.add_pass(bytes);
      REQUIRE_FALSE(trend.has_stalled());
    }
  }
}

TEST_CASE("a move that catches up after a burst of writes has not stalled") {
  sp::replicate::PassTrend trend;
  for (const uint64_t bytes : {100, 8000, 4000, 2000, 1000, 500, 250}) trend.add_pass(bytes);
  CHECK_FALSE(trend.has_stalled());
}

TEST_CASE("a move has stalled while its passes only vary") {
  sp::replicate::PassTrend trend;
  for (const uint64_t bytes : {9000, 1000, 1400, 990, 1300, 980, 970}) trend.add_pass(bytes);
  CHECK_FALSE(trend.has_stalled());
  trend.add_pass(1100);
  CHECK(trend.has_stalled());
  trend.add_pass(500);
  CHECK_FALSE(trend.has_stalled());
}
