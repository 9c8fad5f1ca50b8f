// The copy of the agreed state with its journal: what it costs, and what a crash leaves of it.
#include "storage/serve/state_keeper.h"

#include <doctest/doctest.h>

#include "cluster/map/field_codec.h"
#include "crash/fates.h"
#include "crash/store/store_rig.h"

namespace sp::serve {

namespace {

constexpr uint64_t kept_home_bytes = 512 << 10;

test::FakeMedium medium_with_homes(uint16_t minor = 3, uint64_t home_bytes = kept_home_bytes) {
  disk::Layout layout = test::small_layout(128, 20, test::chunks_with_bits);
  layout.device_bytes += 2 * home_bytes;
  return test::StoreRig::formatted(layout, minor);
}

Result<disk::StateCopy> copy_on(test::FakeMedium medium) {
  test::FakeMachine machine(1);
  test::FakeDisk device(machine.reactor, medium);
  const auto superblock = disk::decode_superblock(Bytes(medium.bytes).first(4096));
  std::optional<Result<disk::StateCopy>> found;
  disk::read_state_copy(device, *superblock, [&](auto copy) { found = std::move(copy); });
  machine.reactor.run_until([&] { return found.has_value(); });
  return std::move(*found);
}

// A keeper on a disk, and a map that changes.
struct Kept {
  test::FakeMedium& medium;
  test::StoreRig rig{medium};
  map::Map map;
  StateFeed feed{rig.machine().host, [this]() -> const map::Map& { return map; }};
  std::unique_ptr<StateKeeper> keeper;
  std::map<uint64_t, uint64_t> hashes;  // of the map at each index

  Kept(test::FakeMedium& medium_, VolumeId volumes, uint64_t index = 1) : medium(medium_) {
    map.cluster.feature_level = 9;
    map.index = index;
    for (VolumeId id = 1; id <= volumes; ++id) map.volumes[id] = volume(id, 1000);
    map.cluster.volume_last = volumes;
    hashes[index] = crc64(map::encode(map, true));
    const auto found = copy_on(medium);
    REQUIRE(rig.open().ok());
    keeper =
        std::make_unique<StateKeeper>(rig.machine().host, feed, *rig.store,
                                      *disk::decode_superblock(Bytes(medium.bytes).first(4096)),
                                      found.ok() ? std::optional(*found) : std::nullopt);
    feed.on_image = [this] { tick(); };
    feed.map_changed({});
  }

  static map::Volume volume(VolumeId id, size_t tag_bytes) {
    map::Volume row;
    row.id = id;
    row.name = "v" + std::to_string(id);
    row.tags["tag"] = std::string(tag_bytes, 'x');
    return row;
  }
  void tick() {
    keeper->tick(true);
    feed.tick(keeper->needed());
  }
  void agree(const std::vector<map::Change>& changes) {
    for (const map::Change& change : changes) REQUIRE(map::apply(map, change));
    ++map.index;
    hashes[map.index] = crc64(map::encode(map, true));
    feed.map_changed(changes);
  }
  // The map has changed, and the server is not told how.
  void come_whole() {
    ++map.index;
    hashes[map.index] = crc64(map::encode(map, true));
    feed.map_changed({});
  }
  VolumeId create(size_t tag_bytes = 10) {
    map::Cluster cluster = map.cluster;
    const VolumeId id = ++cluster.volume_last;
    agree({map::to_change(cluster), map::to_change(volume(id, tag_bytes))});
    return id;
  }
  // As a write does. False: the device has stopped first.
  bool wait_for(VolumeId id) {
    return rig.machine().reactor.run_until([&] { return !keeper->holds_back(id, id); });
  }
  void pass(io::Duration time) {
    auto over = std::make_shared<bool>(false);
    rig.machine().reactor.later(time, [over] { *over = true; });
    rig.machine().reactor.run_until([&] { return *over; });
    tick();
  }
  void settle() {
    REQUIRE(rig.blocking([&](auto done) { keeper->settle(std::move(done)); }).ok());
  }
  // The index of the copy on a medium, which is the map of that index; 0: it has none.
  uint64_t checked_index(const test::FakeMedium& of) const {
    const auto copy = copy_on(of);
    if (!copy.ok()) return 0;
    const auto read = map::decode_kept(copy->state, copy->index);
    REQUIRE(read.has_value());
    REQUIRE(hashes.at(copy->index) == crc64(map::encode(*read, true)));
    return copy->index;
  }
};

// Changes of every kind, also while images are sliced and written. Returns the newest index that a
// write was told of.
uint64_t live_through_changes(Kept& kept) {
  uint64_t promised = 0;
  map::KeyValueBucket bucket{"b", 0, {}};
  for (uint32_t round = 1; round <= 14; ++round) {
    kept.pass(std::chrono::milliseconds(400));
    kept.agree({map::to_removal<map::Volume>(round), map::to_change(Kept::volume(151 - round, 5))});
    for (uint32_t step = 0; step < round % 4; ++step) kept.rig.machine().reactor.step();
    bucket.pairs["k" + std::to_string(round % 3)] = std::to_string(++bucket.version);
    bucket.pairs.erase("k" + std::to_string((round + 1) % 3));
    kept.agree({round == 9 ? map::to_removal<map::KeyValueBucket>("b") : map::to_change(bucket)});
    if (round == 6) {  // changes were missed
      kept.map.volumes.erase(30);
      kept.come_whole();
    }
    const VolumeId passing = kept.create(round % 2 == 0 ? 140'000 : 10);
    kept.agree({map::to_removal<map::Volume>(passing)});
    for (uint32_t write = 0; write <= round % 3; ++write) {
      if (!kept.wait_for(kept.create())) return promised;
      promised = kept.map.index;
      // An image may end here, so that the next record is appended while it is being written.
      for (uint32_t step = 0; step < 2 + round % 2; ++step) kept.rig.machine().reactor.step();
    }
  }
  return promised;
}

}  // namespace

TEST_CASE("a crash at any I/O leaves a state that was agreed, and all that a write was told") {
  const test::FakeMedium formatted = medium_with_homes();
  io::SeededRandom random(5);
  uint64_t crashes = 0, sequence = 0;
  for (uint64_t stop = 0;; ++stop) {
    CAPTURE(stop);
    test::FakeMedium medium = formatted;
    Kept kept(medium, 150);
    medium.stop_at = medium.operations + stop;
    const uint64_t promised = live_through_changes(kept);
    if (!medium.stopped()) {
      sequence = copy_on(medium)->sequence;
      break;
    }
    ++crashes;
    test::Fates<test::FakeMedium> fates(medium.unflushed.size(), 16, random);
    for (size_t way = 0; way < fates.count(); ++way) {
      test::FakeMedium left = fates.medium_after(medium, way);
      CHECK(kept.checked_index(left) >= promised);
      if (way + 1 != fates.count()) continue;
      // What the crash has left in both homes does not get into the next life.
      Kept next(left, 3, 1000);
      REQUIRE(next.wait_for(next.create()));
      next.settle();
      CHECK(next.checked_index(left) == next.map.index);
    }
  }
  CHECK(crashes > 25);
  CHECK(sequence >= 4);
}

TEST_CASE("a change costs a disk one write, and a pair does not cost its whole bucket") {
  test::FakeMedium medium = medium_with_homes();
  Kept kept(medium, 70);
  map::KeyValueBucket bucket{"b", 1, {{"large", std::string(50'000, 'x')}}};
  kept.agree({map::to_change(bucket)});
  kept.settle();
  const uint64_t operations = medium.operations, bytes = copy_on(medium)->state.size();
  for (int i = 0; i < 5; ++i) {
    bucket.pairs["lock"] = std::to_string(i);
    kept.agree({map::to_change(bucket)});
    REQUIRE(kept.wait_for(kept.create()));
  }
  CHECK(medium.operations == operations + 5);
  CHECK(copy_on(medium)->state.size() < bytes + 2000);
  CHECK(kept.checked_index(medium) == kept.map.index);
}

TEST_CASE("only writes to a volume that has changed wait for the copy of the state") {
  test::FakeMedium medium = medium_with_homes();
  Kept kept(medium, 3);
  kept.settle();
  map::Volume grown = kept.map.volumes.at(2);
  grown.size_bytes = 1 << 30;
  SUBCASE("its size") { kept.agree({map::to_change(grown)}); }
  SUBCASE("its reservation") { kept.agree({map::to_change(map::Reservation{.volume = 2})}); }
  SUBCASE("an attachment") { kept.agree({map::to_change(map::Attachment{.volume = 2})}); }
  SUBCASE("the move of which it is the copy") {
    kept.agree({map::to_change(map::Move{.volume = 1, .copy = 2})});
  }
  CHECK_FALSE(kept.keeper->holds_back(1, 1));
  CHECK(kept.keeper->holds_back(2, 2));
  REQUIRE(kept.wait_for(2));
  CHECK(kept.checked_index(medium) == kept.map.index);
}

TEST_CASE("data is freed only when the copy of the state has the change that allows it") {
  test::FakeMedium medium = medium_with_homes();
  Kept kept(medium, 3);
  map::AllocationGroup group;
  group.id = 1;
  kept.agree({map::to_change(group)});
  kept.settle();
  StateKeeper& keeper = *kept.keeper;
  std::function<bool()> is_held = [&] { return keeper.holds_back_freeing(2); };
  SUBCASE("a layer becomes a ghost") {
    kept.agree({map::to_change(map::Layer{.id = 2, .children = 1})});
    CHECK_FALSE(keeper.holds_back_freeing(1));
    CHECK_FALSE(keeper.holds_back_sets());
  }
  SUBCASE("a splice gives a ghost another child") {
    kept.agree({map::to_change(map::Layer{.id = 3, .parent = 2, .holders = 1})});
  }
  SUBCASE("a loss is accepted") {
    kept.agree({map::to_change(map::Loss{.set = {1, 0}})});
    is_held = [&] { return keeper.holds_back_sets(); };
  }
  SUBCASE("an allocation group goes") {
    map::Change removal = map::to_change(group);
    removal.row.reset();
    kept.agree({removal});
    is_held = [&] { return keeper.holds_back_sets(); };
  }
  SUBCASE("it is not known what has changed") {
    kept.come_whole();
    CHECK(keeper.holds_back_sets());
  }
  CHECK(is_held());
  REQUIRE(kept.rig.machine().reactor.run_until([&] { return !is_held(); }));
  CHECK(kept.checked_index(medium) == kept.map.index);
}

TEST_CASE("a write waits for the copy when it is not known what has changed") {
  test::FakeMedium medium = medium_with_homes();
  const auto waits = [&medium](Kept& kept) {
    CHECK(kept.keeper->holds_back(2, 2));
    REQUIRE(kept.wait_for(2));
    CHECK(kept.checked_index(medium) == kept.map.index);
  };
  {
    Kept kept(medium, 3);
    kept.settle();
    kept.tick();
    // A volume has grown while the beacon was away.
    kept.map.volumes.at(2).size_bytes = 1 << 30;
    kept.come_whole();
    waits(kept);
    // The disk was out of service meanwhile.
    kept.agree({map::to_change(Kept::volume(2, 1))});
    kept.keeper->tick(false);
    kept.feed.tick(kept.keeper->needed());
    waits(kept);
  }
  Kept restarted(medium, 3, 50);
  restarted.feed.tick(UINT64_MAX);  // before the disk was open
  waits(restarted);
}

TEST_CASE("a copy that arrives late does not vouch for changes that were forgotten meanwhile") {
  test::FakeMedium medium = medium_with_homes();
  Kept kept(medium, 3);
  kept.settle();
  kept.create();
  bool arrived = false;
  kept.keeper->on_caught_up = [&] {
    if (!std::exchange(arrived, true)) CHECK(kept.keeper->holds_back(2, 2));
  };
  REQUIRE(kept.keeper->holds_back(4, 4));
  kept.tick();  // the record is on its way
  kept.agree({map::to_change(Kept::volume(2, 1))});
  kept.keeper->tick(false);
  kept.feed.tick(kept.keeper->needed());
  REQUIRE(kept.rig.machine().reactor.run_until([&] { return arrived; }));
  REQUIRE(kept.wait_for(2));
  CHECK(kept.checked_index(medium) == kept.map.index);
}

TEST_CASE("a state that has outgrown its room is told of, holds no write, and is kept again") {
  test::FakeMedium medium = medium_with_homes();
  Kept kept(medium, 3);
  kept.settle();
  const VolumeId large = kept.create(kept_home_bytes);
  REQUIRE(kept.wait_for(large));
  CHECK(kept.keeper->index() == 0);
  CHECK(kept.checked_index(medium) == 1);
  kept.tick();
  kept.agree({map::to_removal<map::Volume>(large)});
  kept.pass(std::chrono::seconds(61));
  kept.settle();
  CHECK(kept.keeper->index() == kept.map.index);
  CHECK(kept.checked_index(medium) == kept.map.index);
}

TEST_CASE("a disk of minor 2 keeps the form that older programs read, until it is raised") {
  test::FakeMedium medium = medium_with_homes(2, 0);
  Kept kept(medium, 3);
  kept.agree({map::to_change(map::HostSecret{"host", "open sesame", ""})});
  REQUIRE(kept.wait_for(kept.create()));
  CHECK(copy_on(medium)->nonce == 0);
  CHECK(copy_on(medium)->state == map::encode(kept.map, true));
  kept.rig.store->raise_format();
  kept.pass(std::chrono::seconds(2));
  kept.pass(std::chrono::seconds(2));
  const auto copy = copy_on(medium);
  CHECK(copy->nonce != 0);
  CHECK(as_text(copy->state).find("sesame") == std::string_view::npos);
  CHECK(map::decode_kept(copy->state, copy->index)->host_secrets.at("host").secret.empty());
}

TEST_CASE("a page that cannot be read ends a journal only where it is a part of it") {
  test::FakeMedium medium = medium_with_homes();
  Kept kept(medium, 1);
  kept.settle();
  for (int i = 0; i < 3; ++i) REQUIRE(kept.wait_for(kept.create()));
  const uint64_t home = disk::state_home_offset(kept.keeper->superblock().layout, 1);
  for (const auto& [page, index] : {std::pair(9u, 4u), std::pair(3u, 2u)}) {
    medium.unreadable_from = home + uint64_t{page} * 4096;
    medium.unreadable_to = medium.unreadable_from + 512;
    CHECK(kept.checked_index(medium) == index);
  }
}

TEST_CASE("a copy of the state with a bad sector is found, and written again") {
  for (const uint64_t page : {0, 1, 2}) {  // its head, its bytes, its journal
    test::FakeMedium medium = medium_with_homes();
    Kept kept(medium, 1);
    kept.settle();
    REQUIRE(kept.wait_for(kept.create()));
    const auto is_intact = [&] {
      std::optional<bool> verdict;
      kept.keeper->verify([&](bool intact) { verdict = intact; });
      kept.rig.machine().reactor.run_until([&] { return verdict.has_value(); });
      return verdict.value();
    };
    CHECK(is_intact());
    medium.settle();
    medium.bytes[disk::state_home_offset(kept.keeper->superblock().layout, 1) + page * 4096 + 20] ^=
        std::byte{1};
    CHECK_FALSE(is_intact());
    for (int i = 0; i < 3; ++i) kept.pass(std::chrono::seconds(1));
    CHECK(is_intact());
    CHECK_EQ(kept.checked_index(medium), kept.map.index);
  }
}

}  // namespace sp::serve
