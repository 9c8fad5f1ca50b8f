// Capped rounds under crashes: random histories on a disk so small that slots are soon used again.
// Each page of the writes in flight ends old, new or torn. Every acknowledged write has to be there
// with its content, and the round in flight whole or not at all.
#include <doctest/doctest.h>

#include <map>

#include "crash/fates.h"
#include "crash/store/store_rig.h"
#include "storage/store/record_views.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr SetId capped_set{1, 0};
constexpr ObjectId capped_object{9, 4};
constexpr uint16_t capped_blocks = 14;

using Contents = std::map<uint16_t, uint64_t>;  // the checksum of each block that was written

void crash_page_by_page(FakeMedium& medium, io::Random& random) {
  for (const auto& write : medium.unflushed) {
    for (size_t page = 0; page < write.bytes.size(); page += 4096) {
      const uint64_t fate = random.below(4);  // twice new, torn, old
      for (size_t sector = page; sector < page + 4096; sector += 512)
        if (fate < 2 || (fate == 2 && random.below(2) == 0)) medium.apply(write, sector, 512);
    }
  }
  medium.unflushed.clear();
  medium.stop_at = ~uint64_t{0};
}

// What a client would write who knows everything about the disk but the nonce.
Buffer forged_cap(const FakeMedium& medium) {
  const disk::Superblock superblock =
      disk::decode_superblock(Bytes(medium.bytes).first(disk::superblock_bytes)).value();
  store::LogPageHeader header = newest_page(medium).header;
  header.lsn++;
  header.settled = header.record_bytes = 0;
  Buffer page = Buffer::zeroed(4096);
  const store::SetVersionBody body{0, capped_set.packed(), 0};
  const size_t size = store::record_bytes({struct_bytes(body)});
  for (; header.record_bytes + size <= store::cap_records_max; header.record_bytes += size)
    store::encode_record(page.mutable_bytes().subspan(sizeof header + header.record_bytes, size),
                         store::RecordKind::decide, 0, {struct_bytes(body)});
  store::seal_cap(page.mutable_bytes(), superblock, header, 0);
  return page;
}

class CapHistory {
 public:
  explicit CapHistory(uint64_t seed)
      : random_(seed),
        medium_(StoreRig::formatted(with_caps(small_layout(128, 24 + 8 * (seed % 5))))) {
    medium_.traits = {.volatile_cache = seed % 2 == 0, .wants_discards = seed % 3 == 0};
    reopen();
  }

  void step() {
    const bool crashes = random_.below(8) == 0;
    if (crashes) medium_.stop_at = medium_.operations + random_.below(3);
    Contents in_flight = told_;
    if (random_.below(4) == 0) let_time_pass();
    if (write(in_flight)) told_ = in_flight;
    if (!crashes) return;
    rig_->settle();
    rig_.reset();
    crash_page_by_page(medium_, random_);
    if (random_.below(3) == 0) crash_while_opening();
    reopen();
    const Contents found = read_all();
    REQUIRE((found == told_ || found == in_flight));
    told_ = found;
  }

 private:
  void let_time_pass() {
    const auto until = rig_->machine().reactor.now() + std::chrono::milliseconds(random_.below(8));
    rig_->machine().reactor.run_until([&] { return rig_->machine().reactor.now() >= until; });
  }

  // False: the device has stopped.
  bool write(Contents& after) {
    const auto count = static_cast<uint16_t>(random_.below(3) == 0 ? 2 + random_.below(2) : 1);
    const auto first = static_cast<uint16_t>(random_.below(capped_blocks - count + 1));
    const Version version(1, ++sequence_);
    const bool forges = count == 1 && random_.below(16) == 0;
    const Buffer data = forges ? forged_cap(medium_) : block_of(sequence_, count);
    const auto crcs = crcs_of(data);
    for (uint16_t i = 0; i < count; i++) after[first + i] = crcs[i];
    // Such a record beside it seals the round.
    if (random_.below(8) == 0)
      rig_->store->put_set({capped_set, 1, false, {}}, [](const Status&) {});
    const auto record =
        StoreRig::record(store::WriteKind::data, capped_object, first, count, version);
    const Status status = rig_->blocking([&](store::Store::Done done) {
      rig_->store->prepare(record, crcs, data, 0, std::move(done));
    });
    if (status.ok()) rig_->store->decide(capped_set, version);
    REQUIRE((status.ok() || status.error().code() == Code::interrupted));
    return status.ok();
  }

  void make_rig() {
    rig_ = std::make_unique<StoreRig>(medium_, random_.number());
    rig_->options.discard_stretch_slots = 1;
    rig_->options.discard_delay = std::chrono::milliseconds(1);
  }

  void crash_while_opening() {
    medium_.stop_at = medium_.operations + random_.below(2);
    make_rig();
    REQUIRE_FALSE(rig_->open().ok());
    rig_.reset();
    crash_page_by_page(medium_, random_);
  }

  void reopen() {
    make_rig();
    const Status opened = rig_->open();
    INFO((opened.ok() ? "" : opened.error().message()));
    REQUIRE(opened.ok());
    rig_->store->decide(capped_set, Version(1, sequence_));
  }

  Contents read_all() {
    Contents found;
    for (uint16_t block = 0; block < capped_blocks; block++) {
      const auto read = rig_->read(capped_object, block);
      REQUIRE(read.status.ok());
      if (!read.version.is_zero()) found[block] = crc64(read.data.bytes());
    }
    return found;
  }

  io::SeededRandom random_;
  FakeMedium medium_;
  std::unique_ptr<StoreRig> rig_;
  uint64_t sequence_ = 0;
  Contents told_;
};

// Writes single blocks, each decided before the next; the device operations that it took.
uint64_t write_singly(StoreRig& rig, uint64_t first_sequence, uint16_t count) {
  const uint64_t before = rig.medium().operations;
  for (uint16_t block = 0; block < count; block++) {
    const Version version(1, first_sequence + block);
    REQUIRE(rig.write(capped_object, block, 1, version, version.sequence()).ok());
    rig.store->decide(capped_set, version);
  }
  return rig.medium().operations - before;
}

}  // namespace

TEST_CASE("capped rounds that crash page by page keep what was acknowledged") {
  for (uint64_t seed = 1; seed <= (whole_run() ? 5000 : 500); seed++) {
    CAPTURE(seed);
    CapHistory history(seed);
    for (int step = 0; step < 80; step++) history.step();
  }
}

TEST_CASE("a small write is one durable command, and the blocks of a lane leave no holes") {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout()));
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  const uint64_t lsn = newest_page(medium).header.lsn;
  CHECK(write_singly(rig, 1, 40) == 40);
  CHECK(medium.unflushed.empty());
  CHECK(newest_page(medium).header.lsn == lsn);
  CHECK(rig.store->write_counts().rounds_of_one_command == 41);  // and the first of the session
  const auto offset_of = [&](uint16_t block) {
    return store::locate(*rig.store, capped_object, block).value().device_offset;
  };
  for (uint16_t block = 2; block < 40; block++)
    CHECK(offset_of(block) == offset_of(block - 2) + 4096);
}

TEST_CASE("a disk of format 1.2 gets no caps, and two durable commands for a small write") {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout()), 2);
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  CHECK(write_singly(rig, 1, 10) == 20);
  CHECK(medium.unflushed.empty());
  CHECK(newest_page(medium).header.lsn == 11);
}

TEST_CASE("under steady load the open page is sealed by a round of calls, in time") {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout()));
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  auto& reactor = rig.machine().reactor;
  for (uint64_t sequence = 1; sequence <= 100; sequence++) {
    write_singly(rig, sequence, 1);
    bool waited = false;
    reactor.later(std::chrono::milliseconds(2), [&waited] { waited = true; });
    reactor.run_until([&waited] { return waited; });
  }
  CHECK(rig.store->write_counts().rounds == 101);
  CHECK(newest_page(medium).header.lsn > 200 / 20);
}

TEST_CASE("damage in the data of a capped round is reported once the next round has begun") {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout()));
  uint64_t first = 0, second = 0;
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    write_singly(rig, 1, 2);
    first = store::locate(*rig.store, capped_object, 0).value().device_offset;
    second = store::locate(*rig.store, capped_object, 1).value().device_offset;
  }
  medium.bytes[first + 9] ^= std::byte{1};
  SUBCASE("with its cap whole") {}
  SUBCASE("with its cap torn") { medium.bytes[second + 4096 + 600] ^= std::byte{1}; }
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  rig.store->decide(capped_set, Version(1, 2));
  CHECK(rig.read(capped_object, 0).status.error().code() == Code::damaged);
}

TEST_CASE("a disk whose newest two caps have rotted is not opened") {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout()));
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    write_singly(rig, 1, 4);
    for (const uint16_t block : {2, 3}) {
      const uint64_t data = store::locate(*rig.store, capped_object, block).value().device_offset;
      medium.bytes[data + 4096 + 600] ^= std::byte{1};
    }
  }
  StoreRig rig(medium);
  CHECK(rig.open().error().code() == Code::damaged);
}

// An idle disk may keep that page for days, so this is not damage within the blink of a write.
TEST_CASE("a capped write is not dropped silently when the sealed page before it has rotted") {
  for (const bool written_before : {false, true}) {
    CAPTURE(written_before);
    FakeMedium medium = StoreRig::formatted(with_caps(small_layout()));
    {
      StoreRig rig(medium);
      REQUIRE(rig.open().ok());
      if (written_before) write_singly(rig, 1, 5);
      rig.settle();
      std::fill_n(medium.bytes.data() + newest_page(medium).offset, 4096, std::byte{0});
      write_singly(rig, 10, 1);
    }
    StoreRig rig(medium);
    const Status opened = rig.open();
    REQUIRE_FALSE(opened.ok());
    CHECK(opened.error().code() == Code::damaged);
  }
}

TEST_CASE("a cap proves the sealed round before it, whatever has become of that round's data") {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout()));
  constexpr uint16_t first = 100, count = store::capped_blocks_max + 1;
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    REQUIRE(rig.write(capped_object, first, count, Version(1, 1), 1).ok());
    write_singly(rig, 2, 1);
    medium.bytes[store::locate(*rig.store, capped_object, first).value().device_offset] ^=
        std::byte{1};
  }
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  rig.store->decide(capped_set, Version(1, 2));
  CHECK(rig.read(capped_object, 0).holds(2));
  CHECK(rig.read(capped_object, first + 1).holds(1, 1));
  CHECK_FALSE(rig.read(capped_object, first).status.ok());
}
