// A write whose answer is lost is repeated, after another client has written the same block.
#include "rig.h"

namespace sp::sim {
namespace {

TEST_CASE("a write that is repeated at a new primary does not undo that of another client") {
  ClusterOptions options = quiet();
  options.sharers = 1;
  Rig rig(options);
  REQUIRE(rig.write(0, 1, 1).ok());
  REQUIRE(rig.write(0, 2, 0).ok());
  const DiskId first = rig.control.map().sets.begin()->second.acting.front();
  ServerProcess& primary = *std::ranges::find_if(
      rig.servers, [first](const ServerProcess& one) { return one.disks.front() == first; });

  Buffer data = Buffer::allocate(limits::block_bytes);
  encode_stamp(data.mutable_bytes(), {rig.clients[0].volume_id, 0}, 3);
  std::optional<Status> outcome;
  const uint64_t before = rig.sum(&serve::Counters::copy_writes);
  rig.clients[0].volume->write(0, data.bytes(),
                               [&outcome](Status status) { outcome = std::move(status); });
  REQUIRE(rig.world.run_until([&] { return rig.sum(&serve::Counters::copy_writes) > before; },
                              seconds(10)));
  rig.world.net().partition({rig.clients[0].host->ip()});
  rig.world.run_for(milliseconds(100));
  REQUIRE(rig.read(0, 1).value() == 3);
  REQUIRE(rig.write(0, 4, 1).ok());
  REQUIRE_FALSE(outcome.has_value());

  rig.end_server(primary, Death::power);
  rig.world.net().heal();
  REQUIRE(rig.world.run_until([&] { return outcome.has_value(); }, seconds(30)));
  CHECK(outcome->ok());
  CHECK_EQ(rig.content(0), 4);
}

}  // namespace
}  // namespace sp::sim
