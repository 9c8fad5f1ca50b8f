// Owned bits: a freed slot leaves its entry in the table, and no opening believes that entry.
#include "storage/store/owned_bits.h"

#include <doctest/doctest.h>

#include "crash/store/store_rig.h"
#include "platform/base/probe.h"
#include "storage/disk/state_copy.h"
#include "storage/store/accounts.h"
#include "storage/store/store_impl.h"

using namespace sp;
using namespace sp::test;

namespace {

// One set with one object of 100 blocks, whose entries are at home.
struct BitsDisk {
  static constexpr SetId set{1, 0};
  static constexpr ObjectId object{9, 4}, other{9, 5};

  explicit BitsDisk(uint16_t minor = 3, uint64_t slots = 126, uint64_t chunks = chunks_with_bits)
      : layout(small_layout(1024, slots, chunks)), medium(StoreRig::formatted(layout, minor)) {
    reopen();
    REQUIRE(rig->put_set({set, 1, false, {}}).ok());
    write(object, 0, 100);
    checkpoint();
    checkpoint();  // else an opening by the table writes the images of the first one again
  }

  Status try_to_open(bool by_table) {
    if (rig) rig->settle();
    medium.settle();
    rig = std::make_unique<StoreRig>(medium);
    rig->options.table_bytes_max = table_bytes;
    rig->options.ignore_saved_index = by_table;
    return rig->open();
  }
  void reopen(bool by_table = true) {
    const Status opened = try_to_open(by_table);
    INFO((opened.ok() ? "" : opened.error().message()));
    REQUIRE(opened.ok());
  }
  Version next() { return {1, ++sequence}; }
  void write(ObjectId id, uint16_t first, uint16_t count) {
    const Version version = next();
    REQUIRE(rig->write(id, first, count, version, sequence).ok());
    rig->store->decide(set, version);
  }
  // Nothing but the slot table or the bits remembers it, once its records have left the log.
  void discard(uint16_t first, uint16_t count, ObjectId id = object) {
    const Version version = next();
    REQUIRE(rig->discard(id, first, count, version).ok());
    rig->store->decide(set, version);
    forget();
  }
  void forget() {
    rig->store->forget_tombstones(set, rig->store->decided_to(set));
    rig->settle();
  }
  void checkpoint() {
    REQUIRE(rig->checkpoint().ok());
    rig->settle();
    medium.settle();
  }
  // Undecided writes take every free slot. Returns how many there are.
  uint16_t take_free_slots() {
    uint16_t taken = 0;
    while (rig->write(other, taken, 1, next(), 1000u + taken).ok()) taken++;
    REQUIRE(rig->store->stats().blocks_used == disk::slot_count(layout));
    return taken;
  }
  std::vector<std::byte> bytes_at(uint64_t offset, uint64_t size) const {
    const Bytes part = Bytes(medium.bytes).subspan(offset, size);
    return {part.begin(), part.end()};
  }
  std::vector<std::byte> table() const { return bytes_at(layout.table_offset, layout.table_bytes); }
  // What is left when the log tells nothing any more, and the saved index is not asked.
  uint64_t blocks_by_table() {
    checkpoint();
    reopen();
    rig->settle();
    CHECK(store::accounts_of(*rig->store).difference() == "");
    return rig->store->stats().blocks_used;
  }

  disk::Layout layout;
  FakeMedium medium;
  uint64_t table_bytes = 1;
  std::unique_ptr<StoreRig> rig;
  uint64_t sequence = 0;
};

uint64_t times_passed(std::string_view probe) { return probe_hits[probe_index(probe)]; }

}  // namespace

TEST_CASE("owned bits: freeing a slot neither reads nor writes its table page") {
  BitsDisk disk;
  const auto table = disk.table();
  const uint64_t reads = times_passed("store_table_page_read_again");
  disk.discard(10, 30);
  disk.checkpoint();
  CHECK(times_passed("store_table_page_read_again") == reads);
  CHECK((disk.table() == table));
  CHECK(disk.blocks_by_table() == 70);
  CHECK(disk.rig->read(disk.object, 10).zero());
  CHECK(disk.rig->read(disk.object, 40).holds(1, 40));
}

TEST_CASE("owned bits: a disk of minor 2, or without room for them, frees by its table") {
  for (const auto& [minor, chunks] : {std::pair<uint16_t, uint64_t>{2, 3}, {3, 2}, {3, 0}}) {
    BitsDisk disk(minor, 126, chunks);
    const auto table = disk.table();
    disk.discard(10, 30);
    CHECK(disk.blocks_by_table() == 70);
    CHECK((disk.table() != table));
    CHECK((disk.bytes_at(disk.layout.index_offset, disk.layout.index_bytes) ==
           std::vector<std::byte>(disk.layout.index_bytes)));
    for (const uint64_t home : {0u, 1u}) {
      const Bytes page =
          Bytes(disk.medium.bytes).subspan(store::table_home_offset(disk.layout, 0, home), 4096);
      CHECK(load<store::TablePageHeader>(page).as_of == 0);
    }
  }
}

TEST_CASE("owned bits: a slot that is used again has its bit set again") {
  BitsDisk disk;
  disk.discard(10, 30);
  disk.checkpoint();
  const uint16_t taken = disk.take_free_slots();
  disk.rig->store->decide(disk.set, Version(1, disk.sequence));
  CHECK(disk.blocks_by_table() == 126);
  for (uint16_t block = 0; block < taken; block++)
    CHECK(disk.rig->read(disk.other, block).holds(1000u + block));
}

TEST_CASE("owned bits: an undecided write does not bring the last owner of its slot back") {
  BitsDisk disk;
  disk.discard(10, 30);
  const Version before_them = disk.next();
  REQUIRE(disk.rig->discard(disk.object, 0, 1, before_them).ok());
  disk.take_free_slots();
  disk.rig->store->decide(disk.set, before_them);
  disk.forget();
  disk.checkpoint();  // the bit page is written while they are undecided
  REQUIRE(disk.rig->drop().ok());
  CHECK(disk.blocks_by_table() == 69);
}

TEST_CASE("owned bits: an entry that an opening leaves to the log loses its bit") {
  BitsDisk disk;
  disk.discard(10, 1);
  disk.take_free_slots();
  REQUIRE(disk.rig->drop().ok());
  disk.reopen();  // the replay finds no block to discard: its slot has had another owner
  CHECK(disk.blocks_by_table() == 99);
}

TEST_CASE("owned bits: what was decided just before a saved index reaches its bit page") {
  for (const bool frees : {true, false}) {
    BitsDisk disk;
    const Version version = disk.next();
    const Buffer data = block_of(7);
    disk.rig->store->decide(disk.set, version);  // so it shows when its round is durable
    disk.rig->store->prepare(
        StoreRig::record(frees ? store::WriteKind::discard : store::WriteKind::data, disk.object,
                         frees ? 10 : 200, 1, version),
        crcs_of(data), data, 0, [](const Status&) {});
    REQUIRE(disk.rig->save_index().ok());
    const uint64_t opened = times_passed("store_opened_by_saved_index");
    disk.reopen(false);
    REQUIRE(times_passed("store_opened_by_saved_index") > opened);
    disk.forget();
    CHECK(disk.blocks_by_table() == (frees ? 99 : 101));
  }
}

TEST_CASE("owned bits: a raised disk keeps what it freed before and after") {
  for (const bool by_table : {false, true}) {
    BitsDisk disk(2);
    disk.discard(0, 10);
    disk.checkpoint();
    disk.discard(10, 10);
    REQUIRE(disk.rig->save_index().ok());
    disk.discard(20, 10);
    disk.rig->raise_at_rest();
    SUBCASE("and goes on") { disk.discard(30, 10); }
    SUBCASE("and crashes at once") {
      disk.reopen(by_table);
      disk.discard(30, 10);
    }
    CHECK(disk.blocks_by_table() == 60);
    disk.checkpoint();
    const auto table = disk.table();
    disk.discard(40, 10);
    CHECK(disk.blocks_by_table() == 50);
    CHECK((disk.table() == table));
  }
}

TEST_CASE("owned bits: they take the place of a saved index of minor 2, and keep it") {
  BitsDisk disk(2, 600);
  disk.table_bytes = store::table_bytes_max;
  disk.reopen();
  for (uint32_t index = 0; index < 250; index++) disk.write({7, index}, 1, 1);
  for (int home = 0; home < 2; home++) REQUIRE(disk.rig->save_index().ok());
  disk.rig->settle();
  for (const uint64_t home : {0u, 1u}) {
    const auto there = disk.bytes_at(store::bit_home_offset(disk.layout, 0, home), 8);
    REQUIRE(load<uint64_t>(there) == store::index_chunk_magic);
  }
  disk.rig->raise_at_rest();
  const uint64_t opened = times_passed("store_opened_by_saved_index");
  disk.reopen(false);
  CHECK(times_passed("store_opened_by_saved_index") > opened);
  disk.discard(0, 10);
  disk.checkpoint();
  for (int home = 0; home < 2; home++) REQUIRE(disk.rig->save_index().ok());  // it is too large
  disk.reopen();
  CHECK(disk.rig->store->stats().blocks_used == 340);
  CHECK(disk.rig->read({7, 249}, 1).holds(251));
}

TEST_CASE("owned bits: the loss of the newest bit page is damage, that of the older one is not") {
  BitsDisk disk;
  disk.discard(10, 30);
  disk.checkpoint();
  disk.rig.reset();
  const FakeMedium whole = disk.medium;
  for (const uint64_t sequence : {1u, 2u}) {
    disk.medium = whole;
    disk.medium.bytes[store::bit_home_offset(disk.layout, 0, sequence) + 70] ^= std::byte{1};
    store::Report report;
    REQUIRE(StoreRig(disk.medium).check(report).ok());
    REQUIRE(report.findings.size() == 1);
    const store::Finding& finding = report.findings[0];
    CHECK((finding.place + finding.explanation).find("bit page 0") != std::string::npos);
    CHECK(report.worst() == (sequence == 2 ? store::Severity::damage : store::Severity::note));
    CHECK(disk.try_to_open(true).ok() == (sequence == 1));
    disk.rig.reset();
  }
}

TEST_CASE("owned bits: each of several bit pages speaks of its own slots") {
  constexpr uint32_t pieces = 130, piece_blocks = 256;
  BitsDisk disk(3, 100 + pieces * piece_blocks + 50, 8);
  REQUIRE(store::bit_page_count(disk.layout) == 2);
  const Buffer data = block_of(5, piece_blocks);
  const auto crcs = crcs_of(data);
  for (uint32_t index = 0; index < pieces; index++) {
    const auto record =
        StoreRig::record(store::WriteKind::data, {7, index}, 0, piece_blocks, disk.next());
    REQUIRE(disk.rig
                ->blocking([&](store::Store::Done done) {
                  disk.rig->store->prepare(record, crcs, data, 0, std::move(done));
                })
                .ok());
    disk.rig->store->decide(disk.set, record.version);
  }
  disk.checkpoint();
  for (uint32_t index = 0; index < pieces; index++)
    disk.discard(static_cast<uint16_t>(index), 3, {7, index});
  CHECK(disk.blocks_by_table() == 100 + pieces * (piece_blocks - 3));
  for (uint16_t index = 0; index < pieces; index++) {
    store::BlockSet present;
    disk.rig->store->add_present({7, index}, index, 4, present);
    CHECK(present == store::BlockSet().set(index + 3u));
  }
}

TEST_CASE("owned bits: every planned layout has their homes between saved index and state") {
  for (uint64_t bytes = disk::device_bytes_min; bytes < (uint64_t{16} << 40); bytes += bytes / 3) {
    CAPTURE(bytes);
    const disk::Layout layout = disk::plan_layout(bytes, 2).value();
    const uint32_t pages = store::bit_page_count(layout);
    REQUIRE(uint64_t{pages} * store::slots_per_bit_page >= disk::slot_count(layout));
    for (const uint32_t home : {0u, 1u}) {
      CHECK(store::bit_home_offset(layout, 0, home) >=
            store::index_chunk_offset(layout, home, store::index_chunks_max(layout, true)));
      CHECK(store::bit_home_offset(layout, pages, home) <= disk::state_home_offset(layout, home));
    }
  }
  CHECK(store::bit_page_count(disk::plan_layout(64 << 20, 1).value()) == 0);
}
