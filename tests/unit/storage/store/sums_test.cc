// Sums: a read of a set that has them is one device read, and nothing depends on their being right.
#include <doctest/doctest.h>

#include "crash/store/store_rig.h"
#include "storage/store/store_impl.h"

using namespace sp;
using namespace sp::test;
using store::KeepSums;

namespace {

struct SumsMedium {
  FakeMedium medium = StoreRig::formatted(small_layout(256, 1500, chunks_with_bits));
};

// Next to nothing of its table is in memory.
struct SumsRig : SumsMedium, StoreRig {
  static constexpr SetId set{1, 0}, other_set{1, 1};
  static constexpr ObjectId object{9, 4};
  static constexpr uint64_t room_for_all = uint64_t{16} << 30;

  explicit SumsRig(uint64_t per_tib = room_for_all) : StoreRig(SumsMedium::medium) {
    options.table_bytes_max = 1;
    options.sums_bytes_per_tib = per_tib;
    REQUIRE(open().ok());
    for (const SetId id : {set, other_set}) REQUIRE(put_set({id, 1, false, {}}).ok());
  }
  FakeMedium& device() { return StoreRig::medium(); }
  store::State& state() { return static_cast<store::StoreImpl&>(*store).state(); }

  uint64_t put(ObjectId id, uint16_t first, uint16_t count, SetId to = set) {
    const Version version(1, ++sequence);
    REQUIRE(write(id, first, count, version, sequence, to).ok());
    store->decide(to, version);
    return sequence;
  }
  // Entries go home, and leave memory.
  void rest() {
    REQUIRE(checkpoint().ok());
    settle();
    drop_pages();
  }
  void drop_pages() {
    for (int lap = 0; lap < 3; lap++) state().table().pages().trim();
  }

  struct Reading {
    Read read{Buffer::zeroed(4096), {}, {}};
    std::optional<Status> outcome;
    size_t device_reads = 0;  // that it began with
  };
  // Its device reads wait.
  std::shared_ptr<Reading> begin_read(ObjectId id, uint16_t block) {
    drop_pages();
    auto reading = std::make_shared<Reading>();
    device().hold_reads = true;
    store->read_by_sums(id, block, 1, reading->read.data.mutable_bytes(),
                        [reading](Result<std::vector<store::BlockRead>> blocks) {
                          if (blocks.ok()) reading->read.version = blocks->front().version;
                          reading->outcome = blocks.ok() ? Status{} : Status(blocks.error());
                        });
    device().hold_reads = false;
    reading->device_reads = device().held_reads.size();
    return reading;
  }
  Reading end_read(const std::shared_ptr<Reading>& reading) {
    for (auto& read : std::exchange(device().held_reads, {})) read();
    reading->read.status = wait(reading->outcome);
    reading->outcome.reset();
    return *reading;
  }
  Reading by_sums(ObjectId id, uint16_t block) { return end_read(begin_read(id, block)); }
  // Whether the block has this content, by one device read and no second look.
  bool is_one_read(ObjectId id, uint16_t block, uint64_t stamp, size_t part = 0) {
    const uint64_t before = store->stats().reads_without_sums;
    const Reading reading = by_sums(id, block);
    REQUIRE(reading.read.status.ok());
    REQUIRE(reading.read.holds(stamp, part));
    return reading.device_reads == 1 && store->stats().reads_without_sums == before;
  }
  void spoil_sum(uint16_t block) {
    state().sums().put(*state().find(object),
                       store::make_descriptor(object, set, block, Version(1, 1), 12345),
                       KeepSums::yes);
  }

  uint64_t sequence = 0;
};

}  // namespace

TEST_CASE("sums: writes, repairs and recovery bring their own, and discards take them away") {
  SumsRig rig;
  rig.store->keep_sums(rig.set, KeepSums::yes);
  const uint64_t first = rig.put(rig.object, 0, 10);
  const uint64_t others = rig.put({8, 1}, 0, 10, rig.other_set);
  rig.rest();
  CHECK(rig.is_one_read(rig.object, 3, first, 3));
  CHECK(rig.by_sums(rig.object, 3).read.version == store::version_unknown);
  CHECK(rig.by_sums(rig.object, 10).read.version.is_zero());
  CHECK(rig.read(rig.object, 3).version == Version(1, first));
  CHECK_FALSE(rig.is_one_read({8, 1}, 3, others, 3));
  CHECK_FALSE(rig.is_one_read({8, 1}, 3, others, 3));

  const uint64_t second = rig.put(rig.object, 3, 1);
  REQUIRE(rig.write(rig.object, 4, 1, Version(1, 50), 50).ok());  // not decided
  REQUIRE(rig.repair(rig.object, 0, Version(1, first), block_of(first)).ok());
  const Buffer data = block_of(40);
  const store::ObjectState source{
      {9, 5}, rig.set, Version(1, 40), {{7, Version(1, 40), crc64(data.bytes())}}};
  REQUIRE(rig.apply(source, {7}, data).ok());
  rig.rest();
  CHECK(rig.is_one_read(rig.object, 3, second));
  CHECK(rig.is_one_read(rig.object, 4, first, 4));
  CHECK(rig.is_one_read(rig.object, 0, first));
  CHECK(rig.is_one_read({9, 5}, 7, 40));

  REQUIRE(rig.discard(rig.object, 0, 1024, Version(1, 51)).ok());
  rig.store->decide(rig.set, Version(1, 51));
  CHECK(rig.by_sums(rig.object, 3).read.zero());
  CHECK(rig.store->stats().sums_bytes > 0);
  REQUIRE(rig.remove_volume(9).ok());
  CHECK(rig.store->stats().sums_bytes == 0);
}

TEST_CASE("sums: the sweep learns those of what is there, and none of old entries") {
  SumsRig rig;
  const uint64_t first = rig.put(rig.object, 0, 252);
  rig.put({8, 1}, 0, 252, rig.other_set);
  rig.put({9, 5}, 0, 252);
  rig.rest();
  rig.rest();  // else the next opening writes the table again, without old entries
  REQUIRE(rig.discard(rig.object, 100, 152, Version(1, ++rig.sequence)).ok());
  rig.store->decide(rig.set, Version(1, rig.sequence));
  rig.settle();
  REQUIRE(rig.open().ok());  // slots are given from the front again, before the old entries
  const uint64_t second = rig.put({9, 5}, 0, 100);
  rig.rest();
  rig.store->keep_sums(rig.set, KeepSums::yes);
  rig.settle();
  for (uint16_t block = 0; block < 100; block += 9) {
    CHECK(rig.is_one_read(rig.object, block, first, block));
    CHECK(rig.is_one_read({9, 5}, block, second, block));
  }
  CHECK(rig.store->stats().sums_bytes < 7 * 512);
  rig.store->keep_sums(rig.set, KeepSums::no);
  CHECK(rig.store->stats().sums_bytes == 0);
  CHECK_FALSE(rig.is_one_read(rig.object, 0, first));
}

TEST_CASE("sums: a read that comes before the sweep learns those of its table page") {
  SumsRig rig;
  const uint64_t stamp = rig.put(rig.object, 0, 20);
  rig.rest();
  rig.store->keep_sums(rig.set, KeepSums::yes);
  CHECK(rig.by_sums(rig.object, 3).device_reads == 2);
  CHECK(rig.store->stats().reads_without_sums == 1);
  CHECK(rig.is_one_read(rig.object, 4, stamp, 4));
}

TEST_CASE("sums: a wrong sum is put right by the table, and damage is still damage") {
  SumsRig rig;
  rig.store->keep_sums(rig.set, KeepSums::yes);
  const uint64_t stamp = rig.put(rig.object, 0, 10);
  const uint64_t offset = store::locate(*rig.store, rig.object, 5)->device_offset;
  rig.rest();
  rig.spoil_sum(3);
  CHECK_FALSE(rig.is_one_read(rig.object, 3, stamp, 3));
  CHECK(rig.is_one_read(rig.object, 3, stamp, 3));
  rig.device().settle();
  rig.device().bytes[offset + 9] ^= std::byte{1};
  const Status damaged = rig.by_sums(rig.object, 5).read.status;
  REQUIRE_FALSE(damaged.ok());
  CHECK(damaged.error().code() == Code::damaged);
  CHECK(damaged.error().message().starts_with("block 5 of object 4"));
  CHECK_FALSE(rig.store->failure().has_value());
}

TEST_CASE("sums: a block that is replaced while its sum is in doubt is not called damaged") {
  SumsRig rig;
  rig.store->keep_sums(rig.set, KeepSums::yes);
  rig.put(rig.object, 0, 10);
  rig.rest();
  rig.spoil_sum(3);
  const auto reading = rig.begin_read(rig.object, 3);
  const uint64_t second = rig.put(rig.object, 0, 20);
  rig.rest();  // the table page is written anew, without the entry
  const Status status = rig.end_read(reading).read.status;
  REQUIRE_FALSE(status.ok());
  CHECK(status.error().code() == Code::transient);
  CHECK(rig.is_one_read(rig.object, 3, second, 3));
}

TEST_CASE("sums: with versions each block is told in its own") {
  SumsRig rig;
  rig.store->keep_sums(rig.set, KeepSums::with_versions);
  const uint64_t first = rig.put(rig.object, 0, 10);
  rig.rest();
  CHECK(rig.is_one_read(rig.object, 3, first, 3));
  CHECK(rig.by_sums(rig.object, 3).read.version == Version(1, first));
  const uint64_t second = rig.put(rig.object, 0, 5);
  rig.rest();
  for (int time = 0; time < 2; time++) {
    CHECK(rig.is_one_read(rig.object, 3, second, 3));
    CHECK(rig.by_sums(rig.object, 3).read.version == Version(1, second));
    CHECK(rig.by_sums(rig.object, 7).read.version == Version(1, first));
  }
}

TEST_CASE("sums: they stay within their memory, and go to what is read") {
  constexpr uint32_t objects = 20, hot = 3;
  constexpr uint64_t per_tib = uint64_t{500} << 20;  // of a disk of 7 MiB: 5 objects of one chunk
  SumsRig rig(per_tib);
  rig.store->keep_sums(rig.set, KeepSums::yes);
  for (uint32_t index = 0; index < objects; index++) rig.put({9, index}, 0, 60);
  rig.rest();
  const auto read_in_turn = [&rig](uint32_t first, uint32_t count, uint32_t reads) {
    uint32_t single = 0;
    for (uint32_t i = 0; i < reads; i++) {
      const uint32_t index = first + i % count;
      single += rig.is_one_read({9, index}, 0, index + 1) ? 1 : 0;
    }
    CHECK(rig.store->stats().sums_bytes <= (rig.device().bytes.size() * per_tib) >> 40);
    return single;
  };
  CHECK(read_in_turn(0, objects, 600) == 600 * 5 / objects);  // no thrashing
  CHECK(read_in_turn(objects - hot, hot, 30) == 0);
  read_in_turn(objects - hot, hot, 1200);
  CHECK(read_in_turn(objects - hot, hot, 30) == 30);
}

TEST_CASE("sums: other copies keep those of objects that are read, in a third of the memory") {
  constexpr uint64_t per_tib = uint64_t{1500} << 20;
  SumsRig rig(per_tib);
  rig.store->keep_sums(rig.set, KeepSums::where_read);
  for (uint32_t index = 0; index < 20; index++) rig.put({9, index}, 0, 60);
  rig.rest();
  CHECK(rig.store->stats().sums_bytes == 0);
  CHECK_FALSE(rig.is_one_read({9, 0}, 0, 1));
  CHECK(rig.is_one_read({9, 0}, 0, 1));
  const uint64_t stamp = rig.put({9, 0}, 0, 1);
  rig.rest();
  CHECK(rig.is_one_read({9, 0}, 0, stamp));
  for (uint32_t index = 1; index < 20; index++) rig.by_sums({9, index}, 0);
  CHECK(rig.store->stats().sums_bytes <= (rig.device().bytes.size() * per_tib / 3) >> 40);
  for (int i = 0; i < 1000; i++) rig.by_sums({9, 19}, 0);
  CHECK(rig.is_one_read({9, 19}, 0, 20));
}

TEST_CASE("sums: without memory there are none") {
  SumsRig rig(0);
  rig.store->keep_sums(rig.set, KeepSums::yes);
  const uint64_t stamp = rig.put(rig.object, 0, 10);
  rig.rest();
  for (int time = 0; time < 2; time++) CHECK_FALSE(rig.is_one_read(rig.object, 3, stamp, 3));
  CHECK(rig.store->stats().sums_bytes == 0);
}

TEST_CASE("sums: a read from several layers verifies each block, and joins near ones") {
  SumsRig rig;
  const ObjectId base = rig.object, above{10, base.index};
  const uint64_t old_stamp = rig.put(base, 0, 32), new_stamp = rig.put(above, 0, 32);
  const uint64_t covered_at = store::locate(*rig.store, base, 1)->device_offset;
  const uint64_t wanted_at = store::locate(*rig.store, above, 1)->device_offset;
  rig.rest();
  rig.store->keep_sums(rig.set, KeepSums::where_read);
  std::vector<VolumeId> layers;
  for (size_t i = 0; i < 32; i++) layers.push_back(i % 2 == 0 ? base.volume : above.volume);
  layers.back() = 11;  // which has nothing
  const Buffer data = Buffer::zeroed(layers.size() * 4096);
  size_t device_reads = 0;
  const auto read = [&] {
    std::optional<Status> outcome;
    rig.drop_pages();
    rig.device().hold_reads = true;
    rig.store->read_from_layers(layers, base.index, 0, data.mutable_bytes(),
                                [&outcome](const Result<std::vector<store::BlockRead>>& blocks) {
                                  outcome = blocks.ok() ? Status{} : Status(blocks.error());
                                });
    rig.device().hold_reads = false;
    device_reads = rig.device().held_reads.size();
    for (auto& held : std::exchange(rig.device().held_reads, {})) held();
    return rig.wait(outcome);
  };
  for (int lap = 0; lap < 2; lap++) {
    REQUIRE(read().ok());
    for (size_t i = 0; i < layers.size(); i++) {
      const SumsRig::Read block{Buffer::copy_of(data.bytes().subspan(i * 4096, 4096)), {}, {}};
      CHECK((i == 31 ? block.zero() : block.holds(i % 2 == 0 ? old_stamp : new_stamp, i)));
    }
    CHECK_EQ(rig.store->stats().reads_without_sums, 1);
  }
  CHECK_LE(device_reads, 2);

  rig.device().settle();
  rig.device().bytes[covered_at] ^= std::byte{1};
  CHECK(read().ok());
  rig.device().bytes[wanted_at] ^= std::byte{1};
  const Status damaged = read();
  REQUIRE_FALSE(damaged.ok());
  CHECK(damaged.error().message().starts_with("block 1 of object 4 of volume 10 is damaged"));
}
