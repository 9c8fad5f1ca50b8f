// Direct writes: when they are complete, and what becomes of them when servers die.
#include "direct_rig.h"
#include "rescue/rebuild/look.h"

namespace sp::sim {
namespace {

TEST_CASE_FIXTURE(DirectRig, "direct: a write is complete without a message between servers") {
  hide_orders_from({second, third});
  write_directly(2);
  CHECK_EQ(early_on(second), 1);
  CHECK_EQ(early_on(third), 1);
  world.net().heal();
  CHECK_EQ(content(block), 2);
  CHECK(world.run_until([&] { return early_on(second) + early_on(third) == 0; }, seconds(1)));
  CHECK_EQ(sum(&serve::Counters::direct_writes_forwarded), 0);
  same_copies();
}

TEST_CASE_FIXTURE(DirectRig, "direct: a write waits for the disk of every copy") {
  for (const size_t server : {primary, second, third}) {
    CAPTURE(server);
    get_grant();
    world.disks().stall(servers[server].paths[0], milliseconds(200));
    const Request& request = begin_write(2);
    CHECK_FALSE(request.outcome.has_value());
    finish(request);
  }
}

// In a virtual machine, the check of the epoch would hold the read too.
struct BareMetalRig : DirectRig {
  static ClusterOptions with_running_clocks() {
    ClusterOptions options = direct();
    options.serve.clock_can_stop = false;
    return options;
  }
  BareMetalRig() : DirectRig(with_running_clocks()) {}
};

TEST_CASE_FIXTURE(BareMetalRig, "direct: a read waits for the order, but only of its own blocks") {
  add_reader();
  hide_orders_from({third});
  write_directly(2);
  const Request& request = begin_read(1);
  CHECK_EQ(*read(block + 1, 1), 0);
  CHECK_FALSE(request.outcome.has_value());
  world.net().heal();
  finish(request);
  CHECK_EQ(decode_stamp(request.data.bytes(), {source, block}), 2);
}

TEST_CASE_FIXTURE(DirectRig, "direct: a read does not wait for the timer of the order list") {
  add_reader();
  write_directly(2);
  const io::Instant before = world.now();
  CHECK_EQ(*read(block, 1), 2);
  CHECK(world.now() - before < milliseconds(3));
}

TEST_CASE_FIXTURE(DirectRig, "direct: the writer reads its complete writes before their order") {
  REQUIRE(write(block + 1, 7).ok());
  world.run_for(milliseconds(200));
  hide_orders_from({second, third});
  write_directly(2);
  write_directly(3);
  for (const size_t count : {1, 2}) {
    const Request& request = begin_read(0, count);
    REQUIRE(request.outcome.has_value());
    const Bytes data = request.data.bytes();
    CHECK_EQ(decode_stamp(data.first(limits::block_bytes), {source, block}), 3);
    if (count == 2) CHECK_EQ(decode_stamp(data.last(limits::block_bytes), {source, block + 1}), 7);
  }
}

TEST_CASE_FIXTURE(DirectRig, "direct: the writer does not read a write that only the primary has") {
  hide_orders_from({second, third});
  cut_client_from(second);
  cut_client_from(third);
  begin_write(2);
  CHECK_FALSE(begin_read().outcome.has_value());
}

TEST_CASE_FIXTURE(DirectRig, "direct: damage below a complete write fails no read") {
  for (const size_t server : {primary, second, third}) corrupt(server, block);
  write_directly(2);
  finish(begin_read(0, 2));
}

TEST_CASE("direct: a copy never has a later write before it has the order of an earlier one") {
  ClusterOptions options = DirectRig::direct();
  options.store.round_blocks_max = 1;
  DirectRig rig(options);
  rig.write_directly(2);
  bool overtaken = false;
  rig.watch = [&] {
    overtaken |=
        rig.early_on(DirectRig::second) == 1 && rig.undecided_on(DirectRig::second).size() == 2;
  };
  rig.finish(rig.begin_large_write(3));
  CHECK_FALSE(overtaken);
}

TEST_CASE_FIXTURE(DirectRig,
                  "direct: the primary sends what a copy lacks, and late content is refused") {
  delay_client_to(second);
  REQUIRE(write(block, 2).ok());
  CHECK_EQ(sum(&serve::Counters::direct_writes_forwarded), 1);
  finish(begin_large_write(3));
  world.run_for(milliseconds(300));
  CHECK_EQ(sum(&serve::Counters::evictions), 0);
  kill({primary});
  CHECK_EQ(content(block), 3);
}

TEST_CASE_FIXTURE(DirectRig, "direct: a write that is sent again goes only to the primary") {
  // The content comes after its order, but within the client's patience. So the grant stays open.
  world.net().clog(client_ip(), servers[second].ip, milliseconds(45));
  const Request& request = begin_write(2);
  REQUIRE_EQ(sum(&serve::Counters::direct_writes_forwarded), 1);
  hide_orders_from({second, third});
  finish(request);
  world.run_for(milliseconds(20));
  CHECK_EQ(early_on(second) + early_on(third), 0);
}

TEST_CASE_FIXTURE(DirectRig, "direct: the writes behind missing content are sent again only once") {
  constexpr uint64_t count = 100, large = limits::direct_blocks_max + 1;
  const std::vector<std::byte> data(large * limits::block_bytes, std::byte{1});
  uint64_t done = 0;
  const auto begin = [&](uint64_t first, uint64_t blocks) {
    clients[0].volume->write(first * limits::block_bytes,
                             Bytes(data).first(blocks * limits::block_bytes),
                             [&done](const Status& status) { done += status.ok() ? 1 : 0; });
  };
  cut_client_from(second);
  world.net().set_extra_delay(servers[second].ip, servers[primary].ip, milliseconds(10), {});
  const uint64_t before = sum(&serve::Counters::records_sent);
  begin(0, 1);
  for (uint64_t i = 1; i < count; ++i) {
    begin(i * large, large);
    world.run_for(std::chrono::microseconds(300));
  }
  REQUIRE(world.run_until([&] { return done == count; }, seconds(30)));
  CHECK_EQ(sum(&serve::Counters::direct_writes_forwarded), 1);
  CHECK_LE(sum(&serve::Counters::records_sent) - before, (3 + 1) * count);
}

TEST_CASE_FIXTURE(DirectRig,
                  "direct: a client that cannot reach a copy goes on at ordinary speed") {
  cut_client_from(third);
  int slow = 0;
  for (uint64_t stamp = 2; stamp < 300; ++stamp) {
    const io::Instant before = world.now();
    REQUIRE(write(block, stamp).ok());
    slow += world.now() - before > milliseconds(5) ? 1 : 0;
    world.run_for(milliseconds(10));
  }
  CHECK_LE(slow, 4);
  CHECK_EQ(sum(&serve::Counters::evictions), 0);
}

TEST_CASE_FIXTURE(DirectRig, "direct: writes keep their sequence when nobody is left who knew it") {
  hide_orders_from({second, third});
  for (const uint64_t stamp : {2, 3, 4}) write_directly(stamp);
  SUBCASE("the primary dies") { kill({primary}); }
  SUBCASE("all lose their power, and the primary stays down") {
    kill({primary, second, third});
    start_server(servers[second]);
    start_server(servers[third]);
  }
  CHECK_EQ(content(block), 4);
  heal();
  same_copies();
}

TEST_CASE_FIXTURE(DirectRig, "direct: a write survives its primary and a disk that lied about it") {
  io::SimDiskOptions lying = options.world.disk;
  lying.lying_flush = 1;
  lying.crash_keep = lying.crash_tear = lying.crash_garbage = 0;
  world.run_for(milliseconds(500));
  world.disks().set_options(servers[second].paths[0], lying);
  hide_orders_from({second, third});
  write_directly(2);
  kill({primary, second, third});
  world.disks().set_options(servers[second].paths[0], options.world.disk);
  start_server(servers[second]);
  start_server(servers[third]);
  world.run_for(seconds(2));
  CHECK_EQ(content(block), 2);
}

TEST_CASE_FIXTURE(DirectRig, "direct: an order that one copy knows counts for the other") {
  hide_orders_from({third});
  write_directly(2);
  const Request& later = begin_large_write(3);
  kill({primary});
  finish(later);
  CHECK_EQ(content(block), 3);
  CHECK_EQ(early_on(third), 0);
}

TEST_CASE_FIXTURE(DirectRig, "direct: a lone copy gives no order, since the old one may return") {
  hide_orders_from({second, third});
  write_directly(2);
  const Request& later = begin_large_write(3);
  kill({primary, third});
  CHECK_EQ(content(100), 1);
  CHECK_FALSE(begin_read().outcome.has_value());
  start_server(servers[primary]);
  finish(later);
  CHECK_EQ(content(block), 3);
}

// Until then the old primary is in base, and may return with its own order.
TEST_CASE_FIXTURE(DirectRig, "direct: a new primary gives no order before its epoch is activated") {
  hide_orders_from({second, third});
  write_directly(2);
  end_server(servers[primary], Death::power);
  const auto leads = [&] {
    return servers[second].member->map().sets.at(set()).acting.size() == 2;
  };
  REQUIRE(world.run_until(leads, seconds(10)));
  control.set_reachable(servers[second].id, false);
  world.run_for(milliseconds(200));
  REQUIRE_FALSE(control.map().sets.at(set()).activated);
  CHECK_EQ(early_on(second) + early_on(third), 2);
  control.set_reachable(servers[second].id, true);
  CHECK_EQ(content(block), 2);
}

TEST_CASE("direct: a lone copy gives inherited content to a new disk before that is promoted") {
  DirectRig rig(DirectRig::direct(4));
  rig.hide_orders_from({DirectRig::second, DirectRig::third});
  rig.write_directly(2);
  rig.kill({DirectRig::primary, DirectRig::third});
  rig.control.retarget(rig.set(), {2, 4, 3});
  const auto is_promoted = [&] { return rig.control.map().sets.at(rig.set()).acting.size() == 2; };
  REQUIRE(rig.world.run_until(is_promoted, seconds(10)));
  CHECK_EQ(rig.early_on(3), 1);
  CHECK_EQ(rig.content(DirectRig::block), 2);
}

TEST_CASE("direct: a copy that joins while inherited writes are being ordered gets them") {
  DirectRig rig(DirectRig::direct(4));
  REQUIRE(rig.write(limits::blocks_per_object, 1).ok());
  rig.hide_orders_from({DirectRig::second, DirectRig::third});
  const uint64_t other_object = 2ull * limits::blocks_per_object;
  REQUIRE(rig.write(other_object, 2).ok());
  rig.end_server(rig.servers[DirectRig::primary], Death::power);
  const auto row = [&] { return rig.control.map().sets.at(rig.set()); };
  REQUIRE(rig.world.run_until([&] { return row().acting.size() == 2 && row().activated; },
                              seconds(10)));
  for (const size_t server : {DirectRig::second, DirectRig::third})
    rig.world.disks().stall(rig.servers[server].paths[0], milliseconds(200));
  rig.control.retarget(rig.set(), {2, 3, 4});
  REQUIRE(rig.world.run_until([&] { return rig.settled(); }, seconds(20)));
  rig.kill({DirectRig::second, DirectRig::third});
  CHECK_EQ(rig.content(other_object), 2);
}

TEST_CASE_FIXTURE(DirectRig,
                  "direct: inherited content of a deleted volume stops no other volume") {
  hide_orders_from({second, third});
  write_directly(2);
  cut_client_from(third);
  begin_write(3);
  kill({primary, third});
  control.remove_volume(source);
  world.run_for(seconds(1));
  start_server(servers[third]);
  REQUIRE(write(block, 5, 1).ok());
  CHECK_EQ(early_on(second) + early_on(third), 0);
}

TEST_CASE_FIXTURE(DirectRig,
                  "direct: early content does not make a disk the newest for a rebuild") {
  hide_orders_from({third});
  write_directly(2);
  begin_large_write(3);
  kill({primary, second, third});
  std::vector<rescue::Seen> seen;
  rescue::look_at(clients[1].host->host(), {{servers[second].paths[0]}, {servers[third].paths[0]}},
                  [&seen](std::vector<rescue::Seen> found) { seen = std::move(found); });
  REQUIRE(world.run_until([&] { return !seen.empty(); }, seconds(10)));
  const auto newest = [&](size_t at) { return seen[at].found->sources[0].disk->sets[0].newest; };
  CHECK_GT(newest(0).packed(), newest(1).packed());
}

}  // namespace
}  // namespace sp::sim
