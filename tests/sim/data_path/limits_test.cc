// Limits of volumes, as their clients keep them.
#include <doctest/doctest.h>

#include "access/client/servers.h"
#include "access/client/urgency.h"
#include "access/client/withdrawal.h"
#include "cluster/map/limit_rules.h"
#include "rig.h"

namespace sp::sim {
namespace {

struct LimitsRig : Rig {
  explicit LimitsRig(ClusterOptions options = quiet()) : Rig(std::move(options)) {}
  void limit(uint64_t iops, uint64_t bytes_per_second) {
    map::UpdateVolume update;
    update.volume = clients[0].volume_id;
    update.limits = map::Limits{iops, bytes_per_second};
    REQUIRE(control.agree(update).ok());
    world.run_for(milliseconds(100));
  }
  // Of `depth` at a time, each followed by the next.
  void load(uint32_t depth, size_t blocks, size_t client = 0) {
    if (data_.size() == 0) data_ = Buffer::allocate(blocks * limits::block_bytes);
    encode_stamp(data_.mutable_bytes().first(limits::block_bytes), {clients[0].volume_id, 0}, 1);
    for (uint32_t i = 0; i < depth; ++i) next(i, client);
  }
  uint64_t ended_in(io::Duration time) {
    const uint64_t before = ended_;
    world.run_for(time);
    return ended_ - before;
  }
  uint64_t ended_of_first_eight = 0;  // lanes

 private:
  void next(uint32_t lane, size_t client) {
    const auto done = [this, lane, client](const Status& status) {
      CHECK(status.ok());
      ++ended_;
      if (lane < 8) ++ended_of_first_eight;
      next(lane, client);
    };
    const uint64_t offset = lane * data_.size();
    if (lane % 2 == 0)
      clients[client].volume->read(offset, data_.mutable_bytes(), done);
    else
      clients[client].volume->write(offset, data_.bytes(), done);
  }
  Buffer data_;
  uint64_t ended_ = 0;
};

bool within(uint64_t count, uint64_t expected) {  // 2 %
  return count * 100 >= expected * 98 && count * 100 <= expected * 102;
}

TEST_CASE("a limited volume stays within two per cent of its limit, also when that is changed") {
  LimitsRig rig;
  rig.limit(500, 0);
  rig.load(16, 1);
  CHECK(within(rig.ended_in(seconds(2)), 1000));
  CHECK(rig.clients[0].volume->waits_for().find("held back by the limits") != std::string::npos);
  CHECK_GE(rig.clients[0].volume->counters().in_flight, 15);
  rig.limit(100, 0);
  CHECK(within(rig.ended_in(seconds(4)), 400));
  rig.limit(0, 4 << 20);
  CHECK(within(rig.ended_in(seconds(2)), 2048));
  rig.limit(0, 0);
  CHECK_GT(rig.ended_in(seconds(1)), 5000);
}

TEST_CASE("the wait for a limit is counted while it lasts") {
  LimitsRig rig;
  rig.limit(0, 10);
  rig.load(2, 1);
  rig.world.run_for(milliseconds(100));
  CHECK_EQ(rig.ended_in(seconds(3)), 0);
  meter::Snapshot seen;
  rig.clients[0].servers->meters().describe(rig.control.map(), seen);
  CHECK_GT(seen.volumes.at(0).figures.limits.waited_ns[map::limit::bytes], 5'000'000'000);
}

TEST_CASE("the limit of a tenant holds over three hosts, also when one or its server fails") {
  ClusterOptions options = quiet();
  options.clients = 3;
  LimitsRig rig(options);
  REQUIRE(rig.world.run_until(
      [&] { return std::ranges::all_of(rig.clients, [](auto& one) { return one.session != 0; }); },
      seconds(10)));
  REQUIRE(rig.control.agree(map::PutTenant{{.name = "acme", .rates = {{300}}}}).ok());
  for (const ClientProcess& client : rig.clients)
    REQUIRE(rig.control.agree(map::SetVolumeTenant{client.volume_id, "acme"}).ok());
  rig.world.run_for(milliseconds(500));
  for (size_t client = 0; client < 3; ++client) rig.load(8, 1, client);
  rig.world.run_for(seconds(1));
  CHECK(within(rig.ended_in(seconds(3)), 900));
  CHECK(rig.clients[0].volume->waits_for().find("limits of the tenant") != std::string::npos);
  rig.end_client(rig.clients[2], Death::silent);
  rig.world.run_for(milliseconds(500));
  CHECK(within(rig.ended_in(seconds(3)), 900));
  const ServiceId accountant = map::accountant_of(rig.control.map(), "acme")->id;
  rig.end_server(*std::ranges::find(rig.servers, accountant, &ServerProcess::id), Death::silent);
  rig.world.run_for(seconds(4));
  CHECK(within(rig.ended_in(seconds(3)), 900));
}

TEST_CASE("a small read does not wait behind large writes that a limit holds back") {
  LimitsRig rig;
  rig.limit(0, 256 << 10);
  const Buffer large = Buffer::zeroed(1 << 20);
  for (int i = 0; i < 4; ++i) rig.clients[0].volume->write(1 << 20, large.bytes(), [](Status) {});
  const io::Instant begun = rig.world.now();
  CHECK_EQ(rig.content(0), 0);
  CHECK(rig.world.now() - begun < milliseconds(500));
}

TEST_CASE("a lock and the writes of its block do not wait for what a limit holds back") {
  LimitsRig rig;
  rig.limit(10, 0);
  rig.load(100, 1);  // ten seconds; the last one writes block 99
  client::Volume& volume = *rig.clients[0].volume;
  constexpr uint64_t block = limits::block_bytes;
  const Buffer data = Buffer::zeroed(block);
  client::urgency_of(volume).hurry(99 * block, block);
  CHECK(rig.ended_in(milliseconds(50)) == 2);  // that write, and the first operation
  bool is_read = false;
  volume.read(99 * block, data.mutable_bytes(),
              [&](const Status& status) { is_read = status.ok(); });
  REQUIRE(rig.world.run_until([&] { return is_read; }, milliseconds(500)));
  client::urgency_of(volume).relax(99 * block, block);
  CHECK(within(rig.ended_in(seconds(10)), 100));
}

TEST_CASE("the time that a limit holds a request back is no part of its age") {
  LimitsRig rig;
  rig.limit(1, 0);
  rig.load(16, 1);
  rig.world.run_for(seconds(8));
  const client::VolumeCounters counters = rig.clients[0].volume->counters();
  CHECK_GE(counters.in_flight, 15);
  CHECK_LT(counters.oldest_request_ms, 500);
  CHECK_LT(counters.standstill_ms, 500);
}

TEST_CASE("what is withdrawn ends at once, unless a server may know of the change") {
  LimitsRig rig;
  rig.limit(1, 0);
  client::Volume& volume = *rig.clients[0].volume;
  constexpr uint64_t block = limits::block_bytes;
  const Buffer gone = Buffer::zeroed(block), kept = Buffer::zeroed(block);
  std::string ends = "????";
  const auto note = [&ends](size_t index) {
    return [&ends, index](const Status& status) {
      ends[index] = status.ok() ? '+' : status.error().code() == Code::interrupted ? '-' : '!';
    };
  };
  volume.discard(0, block, note(0));
  volume.discard(block, block, note(1));
  volume.read(0, gone.mutable_bytes(), note(2));
  volume.read(0, kept.mutable_bytes(), note(3));
  client::withdraw_from(volume, {{gone.data()}, {{0, 2 * block}}});
  CHECK_EQ(ends, "????");
  rig.world.run_for(milliseconds(1500));
  CHECK_EQ(ends, "+--+");
}

TEST_CASE("urgent operations neither exceed a limit nor starve the others") {
  LimitsRig rig;
  rig.limit(500, 0);
  client::urgency_of(*rig.clients[0].volume).hurry(0, 8 * limits::block_bytes);
  rig.load(16, 1);
  CHECK(within(rig.ended_in(seconds(2)), 1000));
  rig.ended_of_first_eight = 0;  // they began before any other waited
  CHECK(within(rig.ended_in(seconds(2)), 1000));
  CHECK(within(rig.ended_of_first_eight, 500));
}

TEST_CASE("what a limit holds back fails once the volume is attached elsewhere by force") {
  Rig rig(quiet());
  map::UpdateVolume update;
  update.volume = rig.clients[0].volume_id;
  update.limits = map::Limits{1, 0};
  REQUIRE(rig.control.agree(update).ok());
  rig.world.run_for(milliseconds(100));
  Buffer data = Buffer::allocate(limits::block_bytes);
  uint32_t failed = 0;
  for (int i = 0; i < 20; ++i) {
    rig.clients[0].volume->read(0, data.mutable_bytes(),
                                [&](const Status& status) { failed += status.ok() ? 0 : 1; });
  }
  rig.world.run_for(milliseconds(100));
  rig.control.begin_detach(rig.clients[0].volume_id, rig.clients[0].id);
  rig.control.detach(rig.clients[0].volume_id, rig.clients[0].id);
  CHECK(rig.world.run_until([&] { return failed == 19; }, seconds(2)));
}

}  // namespace
}  // namespace sp::sim
