// What volumes and snapshots are said to hold is what there is, and what deleting one is said to
// free is what it frees.
#include "mgmt/planning/usage.h"

#include "access/client/servers.h"
#include "layer_rig.h"

namespace sp::sim {

namespace {

struct UsageRig : LayerRig {
  explicit UsageRig(ClusterOptions options = quiet()) : LayerRig(std::move(options)) {
    host = &world.add_host("mgmt", "10.0.9.1");
    member::Options of_member;
    of_member.key = cluster_key();
    of_member.self = {control.map().cluster.id, 1, {ServiceKind::mgmt, 1, 1}, 99};
    member::Member::Events events;
    events.map_changed = [this](const std::vector<map::Change>&) {
      if (count) count->map_changed();
    };
    member = control.join(host->host(), of_member, std::move(events));
    count = mgmt::UsageCount::make(
        host->host(), *member, client::make_servers(host->host(), cluster_key(), of_member.self));
    REQUIRE(world.run_until([&] { return member->map().index != 0; }, seconds(5)));
  }
  ~UsageRig() {
    count.reset();
    member.reset();
  }
  mgmt::Usage ask() {
    const uint64_t index = control.map().index;
    REQUIRE(world.run_until([&] { return control.in_force(index); }, seconds(10)));
    std::optional<mgmt::Usage> found;
    count->ask([&](const mgmt::Usage& usage) { found = usage; });
    REQUIRE(world.run_until([&] { return found.has_value(); }, seconds(20)));
    return *found;
  }
  mgmt::Usage whole() {
    const mgmt::Usage usage = ask();
    REQUIRE_EQ(usage.missing, "");
    return usage;
  }
  static uint64_t blocks(const std::map<VolumeId, uint64_t>& bytes, VolumeId id) {
    const auto found = bytes.find(id);
    return found == bytes.end() ? 0 : found->second / limits::block_bytes;
  }
  static uint64_t all(const mgmt::Usage& usage) {
    uint64_t bytes = 0;
    for (const auto& [group, held] : usage.groups) bytes += held;
    return bytes / limits::block_bytes;
  }
  uint64_t stored(const mgmt::Usage& usage, VolumeId volume) {
    return blocks(usage.held, map::layer_of(control.map(), volume));
  }
  // What deleted snapshots need not keep is given back.
  void sweep() { world.run_for(seconds(6)); }

  io::SimHost* host = nullptr;
  std::unique_ptr<member::Member> member;
  std::unique_ptr<mgmt::UsageCount> count;
};

}  // namespace

TEST_CASE("usage: a new primary counts a set in which many objects have holes") {
  constexpr uint64_t objects = 600;
  ClusterOptions options = quiet();
  options.volume_bytes = objects * limits::object_bytes;
  UsageRig rig(options);
  rig.write_objects(objects);
  rig.take(rig.source, "kept");
  rig.discard_objects(objects);
  rig.end_server(rig.servers[0], Death::process);
  rig.heal();
  CHECK_EQ(UsageRig::blocks(rig.whole().held, map::layer_of(rig.control.map(), rig.id("kept"))),
           objects);
}

TEST_CASE("usage: sets that split during a count are counted once") {
  ClusterOptions options = quiet();
  options.placed = true;
  options.sets = 32;  // more than are asked at a time
  options.volume_bytes = uint64_t{64} * limits::object_bytes;
  UsageRig rig(options);
  for (uint64_t object = 0; object < 64; ++object)
    REQUIRE(rig.write(object * limits::blocks_per_object, 1).ok());
  rig.agree(map::WantSets{rig.group, 64});
  const uint64_t before = UsageRig::all(rig.whole());
  std::optional<mgmt::Usage> found;
  rig.count->ask([&](const mgmt::Usage& usage) { found = usage; });
  rig.agree(map::SplitSets{rig.group, 32, 32});
  REQUIRE(rig.world.run_until([&] { return found.has_value(); }, seconds(20)));
  CHECK_EQ(found->missing, "");
  CHECK_EQ(UsageRig::all(*found), before);
}

TEST_CASE(
    "a volume holds what was written since its snapshot, which alone has what was written over") {
  UsageRig rig;
  for (uint64_t block = 0; block < 10; ++block) REQUIRE(rig.write(block, 1 + block).ok());
  CHECK_EQ(rig.blocks(rig.whole().alone, rig.source), 10);
  const VolumeId monday = rig.take(rig.source, "monday");
  for (uint64_t block = 0; block < 4; ++block) REQUIRE(rig.write(block, 100 + block).ok());
  auto usage = rig.whole();
  CHECK_EQ(rig.stored(usage, monday), 10);
  CHECK_EQ(rig.stored(usage, rig.source), 4);
  CHECK_EQ(rig.blocks(usage.alone, monday), 4);
  CHECK_EQ(rig.blocks(usage.alone, rig.source), 4);
  CHECK_EQ(rig.all(usage), 14);

  const VolumeId tuesday = rig.take(rig.source, "tuesday");
  for (uint64_t block = 0; block < 3; ++block) REQUIRE(rig.write(block, 200 + block).ok());
  usage = rig.whole();
  CHECK_EQ(rig.blocks(usage.alone, monday), 4);
  CHECK_EQ(rig.blocks(usage.alone, tuesday), 3);
  CHECK_EQ(rig.all(usage), 17);
  // With a clone the first snapshot has nothing for itself any more.
  const VolumeId clone = rig.clone(monday, "clone");
  usage = rig.whole();
  CHECK_EQ(rig.blocks(usage.alone, monday), 0);
  CHECK_EQ(rig.blocks(usage.alone, clone), 0);
  rig.agree(map::DeleteVolume{monday});
  usage = rig.whole();
  CHECK_EQ(rig.blocks(usage.alone, clone), 4);
  CHECK_EQ(rig.all(usage), 17);
}

TEST_CASE("deleting anything frees what it was said to free") {
  UsageRig rig;
  io::SeededRandom random(11);
  std::vector<VolumeId> snapshots, clones;
  uint64_t stamp = 1000, freed = 0;
  for (uint32_t i = 0; i < 120; ++i) {
    const uint64_t draw = random.below(10);
    if (draw < 5) {
      for (uint64_t n = random.below(6); n > 0; --n)
        REQUIRE(rig.write(random.below(24), ++stamp).ok());
    } else if (draw < 7) {
      snapshots.push_back(rig.take(rig.source, "s" + std::to_string(i)));
    } else if (draw == 7 && !snapshots.empty()) {
      const VolumeId snapshot = snapshots[random.below(snapshots.size())];
      clones.push_back(rig.clone(snapshot, "c" + std::to_string(i)));
      rig.give(1, clones.back());
      for (uint64_t n = random.below(12); n > 0; --n)
        REQUIRE(rig.write(random.below(24), ++stamp, 1).ok());
    } else {
      auto& from = draw == 8 ? snapshots : clones;
      if (from.empty()) continue;
      const size_t at = random.below(from.size());
      const VolumeId id = from[at];
      from.erase(from.begin() + static_cast<std::ptrdiff_t>(at));
      if (rig.clients[1].volume_id == id) rig.end_client(rig.clients[1], Death::process);
      rig.control.detach(id, rig.clients[1].id);
      rig.sweep();
      const mgmt::Usage before = rig.whole();
      rig.agree(map::DeleteVolume{id});
      rig.sweep();
      const uint64_t left = rig.all(rig.whole());
      CAPTURE(i);
      REQUIRE_EQ(left, rig.all(before) - rig.blocks(before.alone, id));
      freed += rig.blocks(before.alone, id);
    }
  }
  CHECK_GT(freed, 0);
}

TEST_CASE("what is counted is what the disks of the primaries hold, with holes") {
  UsageRig rig;
  for (uint64_t block = 0; block < 8; ++block) REQUIRE(rig.write(block, 1 + block).ok());
  const VolumeId kept = rig.take(rig.source, "kept");
  rig.discard(0, 2, 3);
  const mgmt::Usage usage = rig.whole();
  CHECK_EQ(rig.stored(usage, rig.source), 1);  // that they are holes
  CHECK_EQ(rig.blocks(usage.alone, kept), 3);
  CHECK_EQ(rig.all(usage), 9);
}

TEST_CASE("a set without a primary is named, and counted again once there is one") {
  ClusterOptions many = quiet();
  many.sets = 64;
  UsageRig rig(many);
  REQUIRE(rig.write(1, 1).ok());
  for (auto& server : rig.servers) rig.end_server(server, Death::process);
  const io::Instant asked = rig.world.now();
  CHECK_NE(rig.ask().missing, "");
  CHECK_LT((rig.world.now() - asked).count(), (2 * limits::usage_patience).count() * 1'000'000'000);
  rig.heal();
  CHECK_EQ(rig.all(rig.whole()), 1);
}

TEST_CASE("who asks while a count runs is answered by the next one") {
  UsageRig rig;
  uint32_t first = 0, second = 0;
  rig.count->ask([&](const mgmt::Usage&) { ++first; });
  REQUIRE(rig.write(3, 3).ok());
  uint64_t seen = 0;
  rig.count->ask([&](const mgmt::Usage& usage) { ++second, seen = rig.all(usage); });
  REQUIRE(rig.world.run_until([&] { return second == 1; }, seconds(10)));
  CHECK_EQ(first, 1);
  CHECK_EQ(seen, 1);
}

}  // namespace sp::sim
