// Deleted snapshots on top of each other become one: what they hold moves down, is seen at every
// moment as it was, and the layers leave the chain.
#include <functional>

#include "layer_rig.h"

namespace sp::sim {

namespace {

struct MergeRig : LayerRig {
  using LayerRig::LayerRig;

  void merge_all(const std::function<void()>& meanwhile = [] {}) {
    for (int i = 0; i < 600 && !merges().empty(); ++i) {
      world.run_for(milliseconds(50));
      meanwhile();
      splice();
    }
    REQUIRE(merges().empty());
  }
  size_t chain(VolumeId volume) const {
    return map::chain_of(control.map(), map::layer_of(control.map(), volume)).size();
  }
  void remove(VolumeId snapshot) { agree(map::DeleteVolume{snapshot}); }
  // What the blocks of a client's volume are to be, by the stamp alone; 0: zeros.
  void check(size_t client, const std::vector<uint64_t>& stamps) {
    for (uint64_t block = 0; block < stamps.size(); ++block) {
      CAPTURE(client);
      CAPTURE(block);
      REQUIRE_EQ(look(client, block).second, stamps[block]);
    }
  }
};

// Two deleted snapshots with every pair of what a layer may say of a block, on one that is kept,
// and with a clone beside the volume.
struct PairRig : MergeRig {
  explicit PairRig(ClusterOptions options = quiet()) : MergeRig(std::move(options)) {
    for (uint64_t block = 0; block < 20; ++block) REQUIRE(write(block, 10 + block).ok());
    take(source, "kept");
    say(100);
    const VolumeId first = take(source, "s1");
    for (uint64_t block = 0; block < 16; ++block) what.push_back(said(block % 4, 100, block));
    say(200, true);
    const VolumeId second = take(source, "s2");
    for (uint64_t block = 0; block < 16; ++block)
      if (block / 4 != 0) what[block] = said(block / 4, 200, block);
    for (uint64_t block = 16; block < 20; ++block) what.push_back(10 + block);
    give(1, clone(second, "c"));
    of_clone = what;
    REQUIRE(write(5, 305).ok());
    discard(0, 6, 1);
    what[5] = 305, what[6] = 0;
    REQUIRE(write(9, 409, 1).ok());
    discard(1, 10, 1);
    of_clone[9] = 409, of_clone[10] = 0;
    upper = map::parent_of(control.map(), map::layer_of(control.map(), source));
    lower = map::parent_of(control.map(), upper);
    remove(first);
    remove(second);
    REQUIRE_EQ(merges().size(), 1);
  }
  // 0: nothing, 1: written, 2: discarded, 3: discarded and written again.
  static uint64_t said(uint64_t how, uint64_t base, uint64_t block) {
    return how == 0 ? 10 + block : how == 2 ? 0 : base + block;
  }
  void say(uint64_t base, bool second = false) {
    for (uint64_t block = 0; block < 16; ++block) {
      const uint64_t how = second ? block / 4 : block % 4;
      if (how >= 2) discard(0, block, 1);
      if (how % 2 == 1) REQUIRE(write(block, base + block).ok());
    }
  }
  void check_both() {
    check(0, what);
    check(1, of_clone);
  }
  std::vector<uint64_t> what, of_clone;
  VolumeId upper = 0, lower = 0;
};

}  // namespace

TEST_CASE("a trim of many objects with holes takes far less than a tick for each") {
  constexpr uint64_t objects = 600;
  ClusterOptions options = quiet();
  options.volume_bytes = objects * limits::object_bytes;
  options.disk_bytes = uint64_t{1} << 30;
  MergeRig rig(options);
  rig.write_objects(objects);
  rig.take(rig.source, "kept");
  rig.discard_objects(objects);
  rig.end_server(rig.servers[0], Death::process);
  rig.heal();
  const io::Instant began = rig.world.now();
  rig.resize(rig.source, 1);
  rig.trim();
  CHECK(rig.world.now() - began < limits::server_tick * (objects / 4));
}

TEST_CASE("merges: one ends although more objects have holes than are remembered") {
  constexpr uint64_t objects = limits::holes_per_set_max + 1000;
  ClusterOptions options = quiet();
  options.serve.layer_holes_max = limits::holes_per_set_max;
  options.volume_bytes = objects * limits::object_bytes;
  options.disk_bytes = uint64_t{8} << 30;
  MergeRig rig(options);
  rig.write_objects(objects);
  rig.take(rig.source, "kept");
  REQUIRE(rig.write(1, 2).ok());
  rig.take(rig.source, "s1");
  rig.discard_objects(objects);
  const VolumeId second = rig.take(rig.source, "s2");
  rig.end_server(rig.servers[0], Death::process);
  rig.heal();
  rig.remove(rig.id("s1"));
  rig.remove(second);
  REQUIRE_EQ(rig.merges().size(), 1);
  for (int turn = 0; turn < 300 && !rig.merges().empty(); ++turn) {
    rig.world.run_for(seconds(1));
    rig.splice();
  }
  CHECK(rig.merges().empty());
  CHECK_EQ(rig.look(0, (objects - 1) * limits::blocks_per_object), zeros);
}

TEST_CASE("rotating snapshots stand on a short chain, and each shows what it did") {
  MergeRig rig;
  constexpr uint64_t blocks = 7, kept = 3;
  std::vector<uint64_t> now(blocks, 0);
  std::vector<std::pair<VolumeId, std::vector<uint64_t>>> snapshots;
  for (uint64_t i = 0; i < 40; ++i) {
    const uint64_t block = i % blocks;
    if (i % 5 == 4) {
      rig.discard(0, block, 1);
      now[block] = 0;
    } else {
      REQUIRE(rig.write(block, 1000 + i).ok());
      now[block] = 1000 + i;
    }
    snapshots.emplace_back(rig.take(rig.source, "s" + std::to_string(i)), now);
    if (snapshots.size() <= kept) continue;
    rig.remove(snapshots.front().first);
    snapshots.erase(snapshots.begin());
    rig.merge_all();
    REQUIRE_LE(rig.chain(rig.source), kept + 2);
    rig.check(0, now);
  }
  for (const auto& [snapshot, content] : snapshots) {
    rig.give(1, snapshot);
    rig.check(1, content);
  }
  rig.same_copies();
}

TEST_CASE("while two deleted snapshots become one, everybody reads what they did") {
  PairRig rig;
  rig.check_both();
  const size_t before = rig.chain(rig.source);
  rig.merge_all([&] { rig.check_both(); });
  CHECK_EQ(rig.chain(rig.source), before - 1);
  rig.check_both();
  CHECK_EQ(rig.held(rig.upper), 0);
  CHECK_EQ(rig.held(rig.upper | map::hole_bit), 0);
  rig.world.run_for(seconds(3));  // sweeps look at it again
  rig.check_both();
  for (uint64_t block = 0; block < 20; block += 3) {
    rig.discard(0, block, 1);
    rig.what[block] = 0;
  }
  rig.check_both();
  rig.give(2, rig.id("kept"));
  for (uint64_t block = 0; block < 20; ++block)
    CHECK_EQ(rig.look(2, block), LayerRig::Who(rig.source, 10 + block));
  rig.same_copies();
}

TEST_CASE("a merge goes on whenever its primary ends, and nothing is lost") {
  for (int step = 0; step < 16; ++step) {
    CAPTURE(step);
    PairRig rig;
    rig.world.run_for(milliseconds(20 + 33 * step));
    rig.end_server(rig.servers[0], step % 2 == 0 ? Death::power : Death::process);
    rig.check_both();
    if (step % 4 >= 2) {
      rig.merge_all();
      rig.check_both();
    }
    rig.heal();
    rig.check_both();
    rig.merge_all([&] { rig.check(0, rig.what); });
    rig.check_both();
    // A disk that was away drops what it has of a layer that went meanwhile.
    CHECK(rig.world.run_until([&] { return rig.compare_copies().empty(); }, seconds(10)));
  }
}

TEST_CASE("a copy that was away while layers were merged holds what the others do") {
  PairRig rig;
  rig.end_server(rig.servers[2], Death::power);
  rig.merge_all();
  rig.check_both();
  rig.heal();
  rig.end_server(rig.servers[0], Death::power);
  rig.check_both();
  rig.heal();
  store::Store* const store = rig.servers[2].server->store(rig.servers[2].disks[0]);
  const auto has_upper = [&] {
    const auto volumes = store->volumes();
    return std::find(volumes.begin(), volumes.end(), rig.upper) != volumes.end();
  };
  CHECK(rig.world.run_until([&] { return !has_upper(); }, seconds(20)));
  rig.same_copies();
}

TEST_CASE("deleting snapshots frees a disk that has as many objects as it may have") {
  constexpr uint64_t objects = 4000;
  ClusterOptions options = quiet();
  options.volume_bytes = objects * limits::object_bytes;
  options.disk_bytes = 100 << 20;
  MergeRig rig(std::move(options));
  // Each layer has another block of each object, so no layer covers anything.
  const auto block_of = [](uint64_t n) {
    return n % objects * limits::blocks_per_object + n / objects;
  };
  std::vector<VolumeId> snapshots;
  uint64_t written = 0;
  while (rig.write(block_of(written), 10 + written).ok()) {
    if (++written % objects == 0)
      snapshots.push_back(rig.take(rig.source, "s" + std::to_string(written)));
    REQUIRE_LT(written, 5 * objects);
  }
  for (const VolumeId snapshot : snapshots) rig.remove(snapshot);
  rig.merge_all();
  rig.world.run_for(seconds(2));
  CHECK(rig.write(block_of(written), 10 + written).ok());
  for (uint64_t n = 0; n <= written; n += 37) CHECK_EQ(rig.look(0, block_of(n)).second, 10 + n);
  rig.same_copies();
}

TEST_CASE("a merge ends on a full disk whose reserve is smaller than a batch") {
  ClusterOptions options = quiet();
  options.disk_slots = 200;
  MergeRig rig(std::move(options));
  std::vector<VolumeId> snapshots;
  uint64_t written = 0;
  while (rig.write(written, 10 + written).ok()) {
    if (++written % 30 == 0)
      snapshots.push_back(rig.take(rig.source, "s" + std::to_string(written)));
  }
  REQUIRE_GE(snapshots.size(), 2);
  for (const VolumeId snapshot : snapshots) rig.remove(snapshot);
  rig.merge_all();
  for (uint64_t block = 0; block < written; ++block)
    CHECK_EQ(rig.look(0, block).second, 10 + block);
  rig.same_copies();
}

TEST_CASE("what no copy has whole stays where it is, and its layer in the chain") {
  PairRig rig;
  const uint16_t block = 7;  // content in the upper one
  for (auto& server : rig.servers) {
    store::Store* const store = server.server->store(server.disks[0]);
    const auto place = store::locate(*store, {rig.upper, 0}, block);
    REQUIRE(place.has_value());
    rig.world.disks().corrupt(server.paths[0], place->device_offset, 512);
  }
  for (int i = 0; i < 100; ++i) {
    rig.world.run_for(milliseconds(100));
    rig.splice();
  }
  CHECK_EQ(rig.merges().size(), 1);
  CHECK_EQ(rig.held(rig.upper), 1);
  Buffer data;
  CHECK_FALSE(rig.read_into(data, block, 0).ok());
  CHECK_EQ(rig.look(0, block + 1).second, rig.what[block + 1]);
  // Once nobody needs it any more it goes on.
  REQUIRE(rig.write(block, 500).ok());
  REQUIRE(rig.write(block, 501, 1).ok());
  rig.what[block] = 500, rig.of_clone[block] = 501;
  rig.merge_all();
  rig.check_both();
}

TEST_CASE("a deleted snapshot that cannot be emptied takes what lies above it") {
  MergeRig rig;
  std::vector<uint64_t> what;
  std::vector<VolumeId> taken;
  for (uint64_t block = 0; block < 8; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  for (uint64_t block = 0; block < 8; ++block) {
    taken.push_back(rig.take(rig.source, "s" + std::to_string(block)));
    REQUIRE(rig.write(block, 100 + block).ok());
  }
  constexpr uint64_t lost = 3;  // was written before the snapshot after that
  const VolumeId stuck = map::layer_of(rig.control.map(), taken[lost + 1]);
  for (auto& server : rig.servers) {
    store::Store* const store = server.server->store(server.disks[0]);
    const auto place = store::locate(*store, {stuck, 0}, lost);
    REQUIRE(place.has_value());
    rig.world.disks().corrupt(server.paths[0], place->device_offset, 512);
  }
  for (const VolumeId snapshot : taken) rig.remove(snapshot);
  for (int i = 0; i < 600 && rig.merges().size() > 1; ++i) {
    rig.world.run_for(milliseconds(100));
    rig.splice();
  }
  CHECK_EQ(rig.merges().size(), 1);
  for (uint64_t block = 0; block < 8; ++block)
    if (block != lost) CHECK_EQ(rig.look(0, block).second, 100 + block);
}

TEST_CASE("a long row of deleted snapshots becomes one, with few records open at a time") {
  ClusterOptions options = quiet();
  options.serve.undecided_max = 8;
  MergeRig rig(std::move(options));
  std::vector<uint64_t> now(30, 0);
  std::vector<VolumeId> snapshots;
  for (uint64_t i = 0; i < 30; ++i) {
    for (uint64_t block = i % 3; block < 30; block += 1 + i) {
      REQUIRE(rig.write(block, 1000 * (i + 1) + block).ok());
      now[block] = 1000 * (i + 1) + block;
    }
    if (i % 4 == 3) {
      rig.discard(0, i / 2, 3);
      for (uint64_t block = i / 2; block < i / 2 + 3; ++block) now[block] = 0;
    }
    snapshots.push_back(rig.take(rig.source, "s" + std::to_string(i)));
  }
  for (const VolumeId snapshot : snapshots) rig.remove(snapshot);
  CHECK_EQ(rig.chain(rig.source), 31);
  rig.merge_all([&] { rig.check(0, now); });
  CHECK_EQ(rig.chain(rig.source), 2);
  rig.check(0, now);
  rig.same_copies();
}

}  // namespace sp::sim
