// Objects with few blocks, as snapshots of a database leave them: small in memory, and read and
// packed as a whole.
#include <doctest/doctest.h>

#include "crash/store/store_rig.h"
#include "storage/store/accounts.h"
#include "storage/store/object_list.h"
#include "storage/store/saved_index.h"

using namespace sp;
using namespace sp::test;

namespace {

struct ThinMedium {
  FakeMedium medium = StoreRig::formatted(small_layout(512, 4000, 8));
};

// Object 0 of each volume is a layer with 30 scattered blocks. The layers were written in turns.
struct ThinRig : ThinMedium, StoreRig {
  static constexpr SetId set{1, 0};
  static constexpr uint16_t blocks = 30, stride = 33;
  static constexpr VolumeId layers = 8;

  ThinRig() : StoreRig(ThinMedium::medium) {
    REQUIRE(open().ok());
    REQUIRE(put_set({set, 1, false, {}}).ok());
    store->keep_sums(set, store::KeepSums::yes);
    for (uint16_t nth = 0; nth < blocks; nth++) {
      for (VolumeId layer = 1; layer <= layers; layer++) {
        const Version version(1, ++sequence);
        REQUIRE(write({layer, 0}, block_at(nth), 1, version, stamp(layer, nth)).ok());
        store->decide(set, version);
      }
    }
    settle();
  }
  static uint16_t block_at(uint16_t nth) { return nth * 7 % blocks * stride; }
  static uint64_t stamp(VolumeId layer, uint16_t nth) { return layer * 100 + nth; }
  void check_content() {
    for (VolumeId layer = 1; layer <= layers; layer++)
      for (uint16_t nth = 0; nth < blocks; nth++)
        REQUIRE(read({layer, 0}, block_at(nth), true).holds(stamp(layer, nth)));
    CHECK(store::accounts_of(*store).difference() == "");
  }
  void pack() {
    for (bool is_first = true, is_over = false; !is_over; is_first = false) {
      REQUIRE(blocking([&](auto done) {
                store->pack({.begins_forced_pass = is_first}, [&, done](const auto& step) {
                  is_over = step.is_end_of_pass;
                  done(Status());
                });
              }).ok());
    }
    settle();
  }
  // Reads each block of a layer by a call of its own, all in one turn.
  size_t commands_to_read(VolumeId layer) {
    const Buffer into = Buffer::allocate(size_t{blocks} * 4096);
    size_t intact = 0;
    StoreRig::medium().hold_reads = true;
    for (uint16_t nth = 0; nth < blocks; nth++)
      store->read({layer, 0}, nth * stride, 1,
                  into.mutable_bytes().subspan(size_t{nth} * 4096, 4096),
                  [&intact](const auto& read) { intact += read.ok() ? 1 : 0; });
    settle();
    StoreRig::medium().hold_reads = false;
    const auto held = std::exchange(StoreRig::medium().held_reads, {});
    for (const auto& go_on : held) go_on();
    settle();
    blocks_intact = intact;
    return held.size();
  }

  uint64_t sequence = 0;
  size_t blocks_intact = 0;
};

}  // namespace

TEST_CASE("thin: an object of twenty scattered blocks takes under 200 bytes beside itself") {
  store::ChunkPool pool;
  store::Object object({1, 1}, {1, 1}, pool);
  for (uint32_t nth = 0; nth < 20; nth++) object.set_slot(nth * 51, 1000 - 3 * nth);
  CHECK(sizeof object <= 72);
  CHECK(pool.memory_bytes() < 200);
  CHECK(object.breaks() == 19);
  for (uint32_t nth = 0; nth < 20; nth++) object.set_slot(nth * 51, store::no_slot);
  CHECK(pool.memory_bytes() == 0);
  CHECK(pool.filled == 0);
}

TEST_CASE("thin: an object keeps its slots and counts while it changes its form and is saved") {
  io::SeededRandom random(3);
  store::ChunkPool pool;
  store::Object object({1, 1}, {1, 1}, pool);
  std::vector<uint32_t> model(limits::blocks_per_object, store::no_slot);
  uint32_t changes_of_form = 0;
  for (uint32_t step = 0; step < 20'000; step++) {
    const auto block = static_cast<uint32_t>(random.below(model.size()));
    const bool removes = random.below(10) < (step / 2500 % 2 == 0 ? 1 : 9);
    const bool was_thin = object.is_thin();
    model[block] = removes ? store::no_slot : random.below(2) == 0 ? block : 5000 + step;
    object.set_slot(block, model[block]);
    changes_of_form += was_thin != object.is_thin() ? 1 : 0;
    REQUIRE(object.breaks() == object.count_breaks());
    if (step % 50 != 0) continue;
    std::vector<uint32_t> saved;
    const store::SavedSlots head = object.save_slots(step % 100 == 0, saved);
    store::Object copy({1, 2}, {1, 1}, pool);
    copy.restore_slots(head, std::as_bytes(std::span(saved)));
    uint32_t wrong = 0;
    for (uint32_t at = 0; at < model.size(); at++)
      wrong += object.slot(at) != model[at] || copy.slot(at) != model[at] ? 1 : 0;
    REQUIRE(wrong == 0);
    REQUIRE(pool.breaks == object.breaks() + copy.count_breaks());
  }
  CHECK(changes_of_form >= 8);
  CHECK(changes_of_form <= 24);
}

TEST_CASE("thin: the list of a set's objects agrees with a std::set") {
  io::SeededRandom random(4);
  store::ChunkPool pool;
  store::ObjectList list;
  std::map<ObjectId, store::Object> model;
  for (uint32_t step = 0; step < 20'000; step++) {
    const ObjectId id{static_cast<VolumeId>(1 + random.below(4)),
                      static_cast<uint32_t>(random.below(400))};
    if (!model.contains(id) && step / 4000 % 2 == 0) {
      list.insert(model.try_emplace(id, id, SetId{}, pool).first->second);
    } else if (model.contains(id) && (step / 4000 % 2 == 1 || step % 5 == 0)) {
      list.erase(id);
      model.erase(id);
    }
    const auto after = model.upper_bound(id);
    REQUIRE((list.first_after(id) == list.end()) == (after == model.end()));
    if (after != model.end()) REQUIRE(list.first_after(id)->id == after->first);
  }
  auto expected = model.begin();
  for (const store::Object& object : list) REQUIRE(object.id == (expected++)->first);
  CHECK(expected == model.end());
}

TEST_CASE("thin: the saved index has lists only once no older program opens the disk") {
  ThinRig rig;
  const auto saved_bytes = [&rig] {
    REQUIRE(rig.checkpoint().ok());
    REQUIRE(rig.save_index().ok());
    const disk::Layout& layout = rig.superblock.layout;
    uint64_t newest = 0, bytes = 0;
    for (uint32_t home = 0; home < 2; home++) {
      const auto header = load<store::IndexChunkHeader>(
          Bytes(rig.StoreRig::medium().bytes).subspan(store::index_chunk_offset(layout, home, 0)));
      if (header.magic == store::index_chunk_magic &&
          std::exchange(newest, std::max(newest, header.lsn)) < header.lsn)
        bytes = header.bytes;
    }
    return bytes;
  };
  const uint64_t as_chunks = saved_bytes(), limit = rig.store->space().objects_total;
  REQUIRE(rig.open().ok());
  rig.check_content();
  rig.store->allow_thin_objects();
  CHECK(rig.store->space().objects_total == 4 * limit);
  CHECK(as_chunks - saved_bytes() > ThinRig::layers * 3500);
  REQUIRE(rig.open().ok());
  rig.check_content();
}

TEST_CASE("thin: sums take ten bytes for a block, and a record for the object") {
  ThinRig rig;
  CHECK(rig.store->stats().sums_bytes <= ThinRig::layers * (48 + 12 * ThinRig::blocks));
  rig.check_content();
  for (VolumeId layer = 1; layer <= ThinRig::layers; layer++)
    REQUIRE(rig.remove_volume(layer).ok());
  CHECK(rig.store->stats().sums_bytes == 0);
}

TEST_CASE("thin: a packed layer is read in two commands, and a bad sector costs its own block") {
  ThinRig rig;
  CHECK(rig.commands_to_read(3) == ThinRig::blocks);
  rig.pack();
  CHECK(rig.store->pack_counts().breaks == 0);
  CHECK(rig.commands_to_read(3) == 2);
  CHECK(rig.blocks_intact == ThinRig::blocks);
  rig.check_content();
  const uint64_t moved = rig.store->pack_counts().blocks_moved;
  rig.pack();
  CHECK(rig.store->pack_counts().blocks_moved == moved);

  FakeMedium& medium = rig.StoreRig::medium();
  medium.unreadable_from = store::locate(*rig.store, {3, 0}, 5 * ThinRig::stride)->device_offset;
  medium.unreadable_to = medium.unreadable_from + 512;
  rig.commands_to_read(3);
  CHECK(rig.blocks_intact == ThinRig::blocks - 1);
}
