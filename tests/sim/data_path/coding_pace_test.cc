// Erasure coding beside clients that keep asking.
#include "coding_rig.h"
#include "storage/server/server_impl.h"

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

TEST_CASE("coding: an object that is not worth a stripe uses up no stripe numbers") {
  ClusterOptions options = CodingRig::coded();
  options.serve.codes_what_saves_nothing = false;
  CodingRig rig(options);
  rig.put(0, 0, 1);
  rig.go();
  rig.world.run_for(seconds(10));
  REQUIRE_EQ(rig.plain(0), 1);
  rig.rate(0);
  rig.world.run_for(seconds(1));
  rig.put(0, 0, CodingRig::window), rig.put(1, 0, CodingRig::window);
  rig.code();
  std::optional<wire::ListStripesReply> listed;
  static_cast<server::ServerImpl&>(*rig.server(1).server)
      .context()
      .exchange.ask<wire::ListStripes>(
          rig.server(0).id, {{rig.group, 0}, rig.band().revision, {}, stripe::behind_all_units}, {},
          [&listed](const Result<wire::ListStripesReply>& reply, const Buffer&) {
            listed = *reply;
          });
  rig.until([&] { return listed.has_value(); });
  REQUIRE_EQ(listed->stripes.size(), 1);
  CHECK_EQ(listed->stripes[0].stripe.number.sequence() >> stripe::number_set_bits, 1);
}

TEST_CASE("coding: an object with a trickle of writes is coded, and a busy one is not") {
  CodingRig rig(CodingRig::coded(4));
  rig.agree(map::SetCoding{rig.group, 2, 4000, map::coding_bytes_per_second});
  rig.put(0, 0, 200), rig.put(1, 0, 200);
  const auto plain = [&rig](uint32_t member) {
    store::BlockSet blocks;
    rig.store_of(member).add_present(rig.object(member), 0, limits::blocks_per_object, blocks);
    return blocks.count();
  };
  for (uint32_t second = 0; second < 20; ++second) {
    rig.put(0, second % 4, 1), rig.put(1, 0, 8);
    rig.world.run_for(seconds(1));
  }
  CHECK_LE(plain(0), 4);
  CHECK_EQ(plain(1), 200);
  CHECK_EQ(rig.wrong(0, rig.image), "");
}

TEST_CASE("coding: objects keep their age while their servers restart one after the other") {
  CodingRig rig(CodingRig::coded(4));
  rig.agree(map::SetCoding{rig.group, 2, 20'000, map::coding_bytes_per_second});
  rig.fill();
  const io::Clock& clock = rig.clients[0].host->host().clock;
  const io::Instant written = clock.now();
  rig.world.run_for(seconds(8));
  for (uint32_t part = 0; part < 4; ++part) {
    rig.end_server(rig.server(part), Death::process);
    rig.heal();
    rig.world.run_for(milliseconds(1500));
  }
  REQUIRE(clock.now() - written < seconds(19));
  CHECK_EQ(rig.plain(0), 8);
  rig.until([&] { return rig.plain(0) + rig.plain(1) == 0; });
  CHECK(clock.now() - written > seconds(19));
  CHECK(clock.now() - written < seconds(24));
}

}  // namespace
}  // namespace sp::sim
