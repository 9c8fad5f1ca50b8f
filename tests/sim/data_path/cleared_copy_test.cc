// Copies that need a full resync, while they have the last intact content of a block. They are
// compared, unless they have diverged, and must be cleared.
#include "rig.h"

namespace sp::sim {
namespace {

constexpr uint64_t block_last = 5;

struct Clearing : Rig {
  bool clears = false;

  explicit Clearing(uint32_t server_count) : Rig(options_for(server_count)) {
    for (uint64_t block = 1; block <= block_last; ++block) REQUIRE(write(block, 10 + block).ok());
    world.run_for(seconds(1));
    SUBCASE("compared") {}
    SUBCASE("cleared") {
      clears = true;
      for (const size_t server : {1, 2}) let_diverge(servers[server]);
    }
  }

  // Block 1 keeps its content, under a version that it has on no other copy.
  void let_diverge(const ServerProcess& process) {
    store::Store& store = *process.server->store(process.disks[0]);
    const VolumeId volume = clients[0].volume_id;
    std::optional<store::ObjectState> state;
    store.object_state({volume, 0}, [&](Result<store::ObjectState> found) { state = *found; });
    REQUIRE(world.run_until([&] { return state.has_value(); }, seconds(1)));
    const Buffer data = Buffer::allocate(limits::block_bytes);
    encode_stamp(data.mutable_bytes(), {volume, 1}, 11);
    state->blocks.front().version = state->changed;
    const uint16_t carried[] = {1};
    bool is_done = false;
    store.apply_recovered(*state, carried, {}, data,
                          [&](const Status& status) { is_done = status.ok(); });
    REQUIRE(world.run_until([&] { return is_done; }, seconds(1)));
  }

  static ClusterOptions options_for(uint32_t server_count) {
    ClusterOptions chosen = quiet(server_count);
    chosen.serve.scrub_period = {};
    return chosen;
  }

  const map::DiskSet& row() const { return control.map().sets.begin()->second; }

  void power_off(size_t server) {
    end_server(servers[server], Death::power);
    world.run_for(seconds(2));
  }

  void wait_for_acting(const std::vector<DiskId>& disks) {
    REQUIRE(world.run_until([&] { return row().acting == disks && row().activated; }, seconds(60)));
  }

  // Disk 4 is filled while disk 3 is down, so it knows too little to resync disk 3 in part.
  void leave_only_a_new_copy() {
    power_off(2);
    REQUIRE(write(block_last + 2, 77).ok());
    control.retarget(row().id, {4, 1, 3});
    REQUIRE(world.run_until([this] { return row().acting.front() == 4; }, seconds(30)));
    world.run_for(seconds(1));
    power_off(0);
    power_off(1);
    REQUIRE(control.replace_disk(2).ok());  // else a resync waits for its copy of a damaged block
  }

  // Disks 2 and 3 are down while disk 1 goes on with disk 4. Then disks 1 and 4 fail.
  void lose_complete_copies() {
    power_off(2);
    power_off(1);
    control.retarget(row().id, {1, 4, 3});
    wait_for_acting({1, 4});
    power_off(3);
    power_off(0);
    control.retarget(row().id, {2, 3, 5});
    REQUIRE(control.replace_disk(4).ok());
    start_server(servers[1]);
    world.run_for(seconds(2));
  }

  bool is_empty(size_t server) {
    const ServerProcess& process = servers[server];
    const store::Store* const store =
        process.server ? process.server->store(process.disks[0]) : nullptr;
    return store != nullptr && store->volumes().empty();
  }

  void check_blocks() {
    for (uint64_t block = 1; block <= block_last; ++block) CHECK_EQ(content(block), 10 + block);
  }
};

TEST_CASE("unnoticed damage of the last complete copy is repaired before an old copy is cleared") {
  Clearing rig(4);
  rig.leave_only_a_new_copy();
  rig.corrupt(3, 2);
  rig.make_unreadable(3, block_last);
  rig.start_server(rig.servers[2]);
  rig.wait_for_acting({4, 3});
  rig.check_blocks();
}

TEST_CASE("a block that is damaged on the old copy too does not hold up its resync") {
  Clearing rig(4);
  rig.corrupt(2, 2);
  rig.leave_only_a_new_copy();
  for (const uint64_t block : {2, 3}) rig.corrupt(3, block);
  rig.start_server(rig.servers[2]);
  rig.wait_for_acting({4, 3});
  CHECK_EQ(rig.content(3), 13);
}

TEST_CASE("damage that a newer copy has inherited is repaired before an old copy is cleared") {
  Clearing rig(5);
  rig.leave_only_a_new_copy();
  rig.corrupt(3, 2);
  rig.control.retarget(rig.row().id, {4, 5, 3});
  rig.wait_for_acting({4, 5});
  rig.start_server(rig.servers[2]);
  rig.wait_for_acting({4, 5, 3});
  rig.check_blocks();
}

TEST_CASE("beside the only complete copy, two old copies are not cleared at the same time") {
  Clearing rig(5);
  rig.power_off(2);
  rig.power_off(1);
  rig.control.retarget(rig.row().id, {1, 5, 3});
  rig.wait_for_acting({1, 5});
  REQUIRE(rig.write(block_last + 2, 77).ok());
  rig.control.retarget(rig.row().id, {4, 5, 1});
  rig.wait_for_acting({4, 5, 1});
  rig.power_off(0);
  rig.power_off(4);
  rig.control.retarget(rig.row().id, {4, 2, 3});
  for (const size_t server : {1, 2}) rig.start_server(rig.servers[server]);
  size_t empty_max = 0;
  const auto is_whole = [&] {
    empty_max = std::max<size_t>(empty_max, (rig.is_empty(1) ? 1 : 0) + (rig.is_empty(2) ? 1 : 0));
    return rig.row().acting.size() == 3;
  };
  REQUIRE(rig.world.run_until(is_whole, seconds(60)));
  CHECK_EQ(empty_max, rig.clears ? 1 : 0);
  rig.check_blocks();
}

TEST_CASE("the copy that is kept in a loss is repaired before another copy drops its data") {
  Clearing rig(5);
  SUBCASE("that has decided the write") {}
  SUBCASE("that lost its power before it stored the decision") { REQUIRE(rig.write(2, 12).ok()); }
  rig.lose_complete_copies();
  rig.corrupt(1, 2);
  const Status accepted = rig.control.agree(map::AcceptLoss{.disk = 1, .keep = 2});
  REQUIRE_EQ(accepted.ok() ? "" : accepted.error().message(), "");
  rig.wait_for_acting({2, 5});
  rig.start_server(rig.servers[2]);
  rig.wait_for_acting({2, 3, 5});
  rig.check_blocks();
}

}  // namespace
}  // namespace sp::sim
