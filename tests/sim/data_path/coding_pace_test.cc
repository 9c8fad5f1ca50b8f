// Erasure coding beside clients that keep asking.
#include "coding_rig.h"

namespace sp::sim {
namespace {

// From the first loan until the copies are given back; nothing: that takes longer than a loan.
std::optional<io::Duration> time_of_stripe(uint32_t rests, bool with_client) {
  ClusterOptions options = CodingRig::coded();
  options.serve.stripe_rows = 1;
  options.serve.stripe_rests = rests;
  CodingRig rig(options);
  rig.fill();
  rig.world.run_for(seconds(1));
  rig.go();
  const auto step = [&] {
    if (with_client) REQUIRE_EQ(rig.wrong(), "");
    rig.world.run_for(milliseconds(1));
  };
  while (!rig.lends(0) && rig.plain(0) > 0) step();
  const io::Clock& clock = rig.server(0).host->host().clock;
  const io::Instant began = clock.now();
  while (rig.plain(0) + rig.plain(1) > 0) {
    if (clock.now() - began > options.serve.loan_max) return std::nullopt;
    step();
  }
  const io::Duration took = clock.now() - began;
  CHECK_EQ(rig.wrong_without_data(), "");
  return took;
}

TEST_CASE("coding: a stripe gives way to clients, to nobody else, and ends before its loans") {
  const io::Duration at_once = time_of_stripe(0, true).value();
  CHECK(time_of_stripe(19, true).value() > at_once * 5);
  CHECK(time_of_stripe(19, false).value() < at_once * 2);
  CHECK(time_of_stripe(1'000'000, true).has_value());
}

}  // namespace
}  // namespace sp::sim
