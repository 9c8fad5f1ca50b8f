// What must be remembered though whoever knew it is gone: fences, discards.
#include "rig.h"

namespace sp::sim {
namespace {

// Starts a read whose end is waited for later, or never.
struct OpenRead {
  OpenRead(Rig& rig, uint64_t block, size_t client)
      : key{rig.clients[client].volume_id, block}, data(Buffer::allocate(limits::block_bytes)) {
    rig.clients[client].volume->read(block * limits::block_bytes, data.mutable_bytes(),
                                     [this](const Status& status) { done = status.ok(); });
  }
  uint64_t stamp() const { return decode_stamp(data.bytes(), key).value_or(UINT64_MAX); }
  BlockKey key;
  Buffer data;
  bool done = false;
};

// Nobody waits for its end.
void begin_write(Rig& rig, uint64_t block, uint64_t stamp) {
  Buffer data = Buffer::allocate(limits::block_bytes);
  encode_stamp(data.mutable_bytes(), {rig.clients[0].volume_id, block}, stamp);
  rig.clients[0].volume->write(block * limits::block_bytes, data.bytes(), [](const Status&) {});
  rig.world.run_for(milliseconds(20));
}

void await_volume(Rig& rig) {
  REQUIRE(
      rig.world.run_until([&] { return rig.clients[0].volume->size_bytes() > 0; }, seconds(10)));
}

// Reads block 1 for the new holder while copies are away, and again after `rejoin`: what was seen
// while they were is what stays. Returns it.
uint64_t read_before_and_after(Rig& rig, const std::function<void()>& rejoin) {
  await_volume(rig);
  OpenRead first(rig, 1, 0);
  rig.world.run_for(seconds(3));
  const bool early = first.done;
  const uint64_t early_stamp = first.stamp();
  rejoin();
  REQUIRE(rig.world.run_until([&] { return first.done; }, seconds(30)));
  rig.world.run_for(seconds(2));
  const uint64_t late = *rig.read(1);
  if (early) CHECK_EQ(early_stamp, late);
  return late;
}

TEST_CASE("a write of a fenced client does not appear after a read, though the primary forgot") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  rig.world.run_for(milliseconds(500));
  // A second write does not reach server 2, then power fails.
  rig.world.net().set_link(rig.servers[0].ip, rig.servers[1].ip, false);
  begin_write(rig, 1, 12);
  for (auto& process : rig.servers) rig.end_server(process, Death::power);
  rig.world.net().heal();
  rig.end_client(rig.clients[0], Death::silent);
  rig.world.run_for(seconds(6));
  // The volume is taken by force while nobody serves; then server 2 is there alone.
  rig.start_client(rig.clients[0]);
  rig.start_server(rig.servers[1]);
  CHECK_EQ(read_before_and_after(rig, [&] { rig.start_server(rig.servers[0]); }), 12);
}

// The second server has led before, so that it remembers all fences, and is alone with the map
// while the two others have a write of the client.
void lose_while_second_is_alone(Rig& rig, const std::function<void()>& lose_client) {
  REQUIRE(rig.write(1, 11).ok());
  const auto& row = rig.control.map().sets.begin()->second;
  rig.end_server(rig.servers[0], Death::process);
  REQUIRE(
      rig.world.run_until([&] { return row.activated && row.acting.front() == 2; }, seconds(5)));
  rig.world.run_for(milliseconds(500));
  rig.heal();
  REQUIRE_EQ(row.acting.front(), 1);
  rig.world.run_for(milliseconds(500));
  rig.world.net().set_link(rig.servers[0].ip, rig.servers[1].ip, false);
  begin_write(rig, 1, 12);
  for (const size_t server : {0, 2}) rig.end_server(rig.servers[server], Death::power);
  rig.world.net().heal();
  REQUIRE(rig.world.run_until([&] { return row.activated && row.acting == std::vector<DiskId>{2}; },
                              seconds(10)));
  REQUIRE_EQ(row.base.size(), 3);
  lose_client();
  rig.start_client(rig.clients[0]);
  CHECK_EQ(read_before_and_after(rig, [&] { rig.heal(); }), 12);
}

TEST_CASE("a client that is lost while it gives its volume back is fenced like any other") {
  Rig rig(quiet());
  lose_while_second_is_alone(rig, [&] {
    rig.control.begin_detach(rig.clients[0].volume_id, rig.clients[0].id);
    rig.world.run_for(milliseconds(200));
    rig.end_client(rig.clients[0], Death::silent);
  });
}

TEST_CASE("a read after a fence waits for a write that the primary's own disk has not come to") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  rig.world.run_for(milliseconds(500));
  rig.world.disks().stall(rig.servers[0].paths[0], milliseconds(900));
  begin_write(rig, 1, 12);
  rig.end_client(rig.clients[0], Death::silent);
  rig.start_client(rig.clients[0]);
  await_volume(rig);
  OpenRead first(rig, 1, 0);
  rig.world.run_for(milliseconds(200));
  CHECK_FALSE(first.done);
  REQUIRE(rig.world.run_until([&] { return first.done; }, seconds(10)));
  CHECK_EQ(first.stamp(), 12);
  CHECK_EQ(*rig.read(1), 12);
}

TEST_CASE("a read waits for the open write of a fenced client that is still connected") {
  ClusterOptions options = quiet();
  options.readers = 1;
  Rig rig(options);
  REQUIRE(rig.write(1, 11).ok());
  REQUIRE(rig.read(1, 1).ok());
  rig.world.net().hold_connections(rig.servers[0].ip, rig.servers[1].ip, milliseconds(800));
  begin_write(rig, 1, 12);
  rig.control.detach(rig.clients[0].volume_id, rig.clients[0].id);
  rig.world.run_for(milliseconds(200));
  CHECK_EQ(*rig.read(1, 1), 12);
}

TEST_CASE("a read waits for the open write of a client that has died") {
  ClusterOptions options = quiet();
  options.readers = 1;
  Rig rig(options);
  REQUIRE(rig.write(1, 11).ok());
  REQUIRE(rig.read(1, 1).ok());
  rig.world.net().hold_connections(rig.servers[0].ip, rig.servers[1].ip, milliseconds(800));
  begin_write(rig, 1, 12);
  rig.end_client(rig.clients[0], Death::process);
  rig.world.run_for(milliseconds(50));
  CHECK_EQ(*rig.read(1, 1), 12);
}

TEST_CASE("after a start, a copy answers no read until it has been compared with another one") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  rig.world.run_for(milliseconds(500));
  for (auto& process : rig.servers) rig.end_server(process, Death::power);
  rig.world.run_for(milliseconds(500));
  rig.start_server(rig.servers[1]);
  OpenRead read(rig, 1, 0);
  CHECK_FALSE(rig.world.run_until([&] { return read.done; }, seconds(10)));
  rig.start_server(rig.servers[0]);
  CHECK(rig.world.run_until([&] { return read.done; }, seconds(10)));
  CHECK_EQ(read.stamp(), 11);
  rig.world.run_for(milliseconds(500));
  rig.end_server(rig.servers[0], Death::power);
  rig.world.run_for(seconds(2));
  CHECK_EQ(rig.content(1), 11);
}

// The second server, which has never led, is left alone with the set.
void leave_second_alone(Rig& rig) {
  const auto& row = rig.control.map().sets.begin()->second;
  for (const size_t server : {0, 2}) rig.end_server(rig.servers[server], Death::power);
  rig.world.net().heal();
  REQUIRE(rig.world.run_until([&] { return row.activated && row.acting == std::vector<DiskId>{2}; },
                              seconds(10)));
  REQUIRE_EQ(row.base.size(), 3);
}

// With another generation, under which nothing is written.
void attach_anew(Rig& rig, bool detach_first) {
  rig.end_client(rig.clients[0], Death::silent);
  if (detach_first) rig.control.detach(rig.clients[0].volume_id, rig.clients[0].id);
  rig.start_client(rig.clients[0]);
  await_volume(rig);
}

TEST_CASE("a copy that is left alone reads a volume that its holder has never written") {
  for (const bool detach_first : {false, true}) {
    CAPTURE(detach_first);
    Rig rig(quiet());
    REQUIRE(rig.write(1, 11).ok());
    attach_anew(rig, detach_first);
    rig.world.run_for(milliseconds(500));
    leave_second_alone(rig);
    CHECK_EQ(rig.content(1), 11);
  }
}

TEST_CASE("a copy that is left alone reads for those who come and go since") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  rig.end_client(rig.clients[0], Death::silent);
  rig.control.detach(rig.clients[0].volume_id, rig.clients[0].id);
  rig.world.run_for(milliseconds(500));
  leave_second_alone(rig);
  rig.start_client(rig.clients[0]);
  await_volume(rig);
  for (const bool detach_first : {false, true}) {
    CHECK_EQ(rig.content(1), 11);
    begin_write(rig, 1, 12);  // waits, and is never ordered
    attach_anew(rig, detach_first);
  }
  CHECK_EQ(rig.content(1), 11);
  rig.heal();
  CHECK_EQ(rig.content(1), 11);
}

// The first and the third server have a write that the second one knows nothing of.
void write_past_second(Rig& rig) {
  REQUIRE(rig.write(1, 11).ok());
  attach_anew(rig, true);
  rig.world.run_for(milliseconds(500));
  rig.world.net().set_link(rig.servers[0].ip, rig.servers[1].ip, false);
  begin_write(rig, 1, 12);
}

TEST_CASE("a write that only absent copies hold keeps nobody waiting while its writer lasts") {
  ClusterOptions options = quiet();
  options.readers = 1;
  Rig rig(options);
  write_past_second(rig);
  leave_second_alone(rig);
  CHECK_EQ(*rig.read(1, 1), 11);
  rig.heal();
  CHECK_EQ(*rig.read(1, 1), 12);
}

TEST_CASE("a copy that is left alone waits for a writer that was fenced just before") {
  Rig rig(quiet());
  write_past_second(rig);
  attach_anew(rig, false);
  rig.world.run_for(milliseconds(200));
  leave_second_alone(rig);
  CHECK_EQ(read_before_and_after(rig, [&] { rig.heal(); }), 12);
}

TEST_CASE("a copy that is left alone waits for a writer that was fenced afterwards") {
  Rig rig(quiet());
  write_past_second(rig);
  leave_second_alone(rig);
  attach_anew(rig, false);
  CHECK_EQ(read_before_and_after(rig, [&] { rig.heal(); }), 12);
}

TEST_CASE("a copy that is left alone waits for a fenced writer, though a reader has stayed") {
  ClusterOptions options = quiet();
  options.readers = 1;
  Rig rig(options);
  REQUIRE(rig.write(1, 11).ok());
  attach_anew(rig, true);
  REQUIRE(rig.write(2, 21).ok());  // under the newest attachment of the volume
  rig.world.run_for(milliseconds(500));
  rig.world.net().set_link(rig.servers[0].ip, rig.servers[1].ip, false);
  begin_write(rig, 1, 12);
  rig.end_client(rig.clients[0], Death::silent);
  rig.control.detach(rig.clients[0].volume_id, rig.clients[0].id);
  rig.world.run_for(milliseconds(200));
  leave_second_alone(rig);
  OpenRead read(rig, 1, 1);
  rig.world.run_for(seconds(3));
  rig.heal();
  REQUIRE(rig.world.run_until([&] { return read.done; }, seconds(30)));
  CHECK_EQ(read.stamp(), 12);
}

TEST_CASE("a lone copy waits for fences from before its start, unless it heard of their end") {
  for (const bool has_heard : {false, true}) {
    CAPTURE(has_heard);
    Rig rig(quiet());
    REQUIRE(rig.write(1, 11).ok());
    attach_anew(rig, false);
    rig.world.run_for(seconds(2));  // stores note their decisions lazily
    const auto& row = rig.control.map().sets.begin()->second;
    const uint32_t epoch = row.epoch;
    for (ServerProcess& server : rig.servers) rig.end_server(server, Death::process);
    for (ServerProcess& server : rig.servers) rig.start_server(server);
    // The primary tells its copies only after it has seen this row.
    const auto is_back = [&] {
      return row.epoch > epoch && row.activated && row.acting.size() == 3;
    };
    REQUIRE(rig.world.run_until(is_back, seconds(30)));
    if (has_heard) rig.world.run_for(milliseconds(500));
    leave_second_alone(rig);
    OpenRead read(rig, 1, 0);
    CHECK_EQ(rig.world.run_until([&] { return read.done; }, seconds(3)), has_heard);
    rig.heal();
    REQUIRE(rig.world.run_until([&] { return read.done; }, seconds(30)));
  }
}

TEST_CASE("a disk that left its set and comes back shows nothing that was discarded meanwhile") {
  Rig rig(quiet(4));
  for (uint64_t block = 0; block < 8; ++block) REQUIRE(rig.write(block, 100 + block).ok());
  rig.world.run_for(milliseconds(500));
  // It is away when it leaves, so that it cannot clear itself.
  rig.end_server(rig.servers[0], Death::process);
  rig.world.run_for(milliseconds(500));
  rig.control.retarget({rig.group, 0}, {2, 3, 4});
  REQUIRE(rig.world.run_until([&] { return rig.settled(); }, seconds(30)));
  bool done = false;
  rig.clients[0].volume->discard(0, 8 * limits::block_bytes,
                                 [&](const Status& status) { done = status.ok(); });
  REQUIRE(rig.world.run_until([&] { return done; }, seconds(10)));
  rig.world.run_for(seconds(60));
  REQUIRE(rig.write(2000, 1).ok());  // of another object
  rig.world.run_for(seconds(60));
  rig.control.retarget({rig.group, 0}, {1, 2, 3});
  rig.heal();
  for (uint64_t block = 0; block < 8; ++block) CHECK_EQ(*rig.read(block), 0);
  rig.same_copies();
}

}  // namespace
}  // namespace sp::sim
