// A disk is encrypted in place while it is written to, and gets new keys. The server dies, or the
// power fails, at each I/O of that, and again at each I/O of the next opening.
#include <doctest/doctest.h>

#include "crash/fates.h"
#include "crash/store/store_rig.h"
#include "storage/disk/conversion.h"
#include "storage/disk/probe.h"
#include "storage/disk/rewrite_superblocks.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr ObjectId marked_object{9, 4};
constexpr uint16_t marked_blocks = 40;
constexpr uint64_t test_zone_bytes = 256 << 10, never = ~uint64_t{0};

// The stamp of a block's first content is 1 + block, and that of its second 101 + block.
bool write_marked(StoreRig& rig, uint16_t block, uint64_t stamp) {
  if (!rig.write(marked_object, block, 1, Version(1, stamp), stamp).ok()) return false;
  rig.store->decide({1, 0}, Version(1, stamp));
  return true;
}

FakeMedium used_clear_disk() {
  disk::Layout layout = small_layout(128, 130);
  const uint64_t shift = disk::conversion_records_end - layout.log_offset;
  for (uint64_t* offset : {&layout.log_offset, &layout.table_offset, &layout.data_offset,
                           &layout.index_offset, &layout.device_bytes})
    *offset += shift;
  FakeMedium medium = StoreRig::formatted(layout);
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  for (uint16_t block = 0; block < marked_blocks; ++block) {
    REQUIRE(write_marked(rig, block, 1 + block));
    if (block == marked_blocks / 2) REQUIRE(rig.checkpoint().ok());
  }
  rig.settle();
  medium.settle();
  return medium;
}

// Of data, whose words count upwards, and of the store's own pages, which begin with "/SP".
size_t clear_sectors(const FakeMedium& medium) {
  size_t count = 0;
  for (size_t at = 0; at < medium.bytes.size(); at += 512) {
    const Bytes sector = Bytes(medium.bytes).subspan(at, 512);
    const auto words = load<std::array<uint64_t, 2>>(sector);
    if (words[1] == words[0] + 1 || as_text(sector).starts_with("/SP")) ++count;
  }
  return count;
}

// False: the device has stopped.
bool begin_encrypting(StoreRig& rig) {
  rig.cipher->use_key(disk::draw_key(rig.machine().random), disk::first_boundary);
  rig.superblock.keys.converting = 1;
  REQUIRE(disk::seal_disk_key(rig.superblock, rig.cipher->key(), test_key_holders(),
                              rig.machine().random)
              .ok());
  return rig.blocking([&](auto done) { disk::begin_conversion(*rig.cipher, rig.superblock, done); })
      .ok();
}

// With `rewritten`, two more blocks get their second content beside each zone.
bool encrypt_rest(StoreRig& rig, uint16_t* rewritten = nullptr) {
  if (!rig.cipher->has_key() && !begin_encrypting(rig)) return false;
  while (rig.cipher->boundary() < disk::last_boundary(rig.superblock.layout)) {
    bool is_written = true;
    const Status converted = rig.blocking([&](auto done) {
      disk::convert_zone(*rig.cipher, rig.superblock, test_zone_bytes, done);
      for (int i = 0; i < 2 && is_written && rewritten != nullptr; ++i) {
        is_written = write_marked(rig, *rewritten, 101 + *rewritten);
        if (is_written) ++*rewritten;
      }
    });
    if (!converted.ok() || !is_written) return false;
  }
  rig.superblock.keys.converting = 0;
  ++rig.superblock.keys.generation;
  return rig
      .blocking([&](auto done) { disk::rewrite_superblocks(*rig.cipher, rig.superblock, done); })
      .ok();
}

void check_marked(StoreRig& rig, uint16_t rewritten, bool verify_only) {
  const Status opened = rig.open(verify_only);
  INFO((opened.ok() ? "" : opened.error().message()));
  REQUIRE(opened.ok());
  rig.store->decide({1, 0}, Version(1, 999));
  for (uint16_t block = 0; block < marked_blocks; ++block) {
    const auto read = rig.read(marked_object, block);
    REQUIRE(((block <= rewritten && read.holds(101 + block)) ||
             (block >= rewritten && read.holds(1 + block))));
  }
}

void check_rescue(FakeMedium& medium, uint16_t rewritten) {
  const uint64_t operations = medium.operations;
  StoreRig rig(medium);
  rig.keys = {{}, {test_recovery_key()}, {}};
  check_marked(rig, rewritten, true);
  CHECK(medium.operations == operations);
}

void check_completion(FakeMedium medium, uint16_t rewritten) {
  check_rescue(medium, rewritten);
  {
    StoreRig rig(medium, 2);
    check_marked(rig, rewritten, false);
    REQUIRE(encrypt_rest(rig));
  }
  medium.settle();
  CHECK(clear_sectors(medium) == 0);
  check_rescue(medium, rewritten);
}

// Of the writes in flight, each sector arrives with this chance.
FakeMedium after_power_failure(FakeMedium medium, uint64_t percent, io::Random& random) {
  for (const auto& write : std::exchange(medium.unflushed, {}))
    for (size_t at = 0; at < write.bytes.size(); at += 512)
      if (random.below(100) < percent) medium.apply(write, at, 512);
  medium.stop_at = never;
  return medium;
}

void crash_opening_everywhere(const FakeMedium& before, uint16_t rewritten, io::Random& random) {
  for (uint64_t stop = 0;; ++stop) {
    FakeMedium medium = before;
    medium.stop_at = medium.operations + stop;
    if (StoreRig(medium).open().ok()) return;
    REQUIRE(medium.stopped());
    medium = after_power_failure(medium, 50, random);
    check_rescue(medium, rewritten);
  }
}

// The zone is written, and the new boundary is not.
FakeMedium crashed_after_zone(uint64_t offset) {
  const FakeMedium before = used_clear_disk();
  for (uint64_t stop = 0;; ++stop) {
    FakeMedium medium = before;
    {
      StoreRig rig(medium);
      REQUIRE(rig.open().ok());
      medium.stop_at = medium.operations + stop;
      REQUIRE_FALSE(encrypt_rest(rig));
    }
    const auto is_zone = [offset](const auto& write) {
      return write.offset == offset && write.bytes.size() > test_zone_bytes / 2;
    };
    if (std::ranges::none_of(medium.unflushed, is_zone)) continue;
    medium.settle();
    medium.stop_at = never;
    return medium;
  }
}

FakeMedium used_encrypted_disk() {
  FakeMedium medium = used_clear_disk();
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  REQUIRE(encrypt_rest(rig));
  medium.settle();
  return medium;
}

}  // namespace

TEST_CASE("a disk that crashes while it is encrypted has what was acknowledged") {
  const FakeMedium before = used_clear_disk();
  REQUIRE(clear_sectors(before) > size_t{marked_blocks} * 8);
  io::SeededRandom random(1);
  bool is_complete = false;
  for (uint64_t stop = 0; !is_complete; ++stop) {
    CAPTURE(stop);
    FakeMedium medium = before;
    uint16_t rewritten = 0;
    {
      StoreRig rig(medium);
      REQUIRE(rig.open().ok());
      medium.stop_at = medium.operations + stop;
      is_complete = encrypt_rest(rig, &rewritten);
      REQUIRE((is_complete || medium.stopped()));
    }
    for (const uint64_t percent : {0u, 50u, 100u})
      check_completion(after_power_failure(medium, percent, random), rewritten);
    crash_opening_everywhere(after_power_failure(medium, 50, random), rewritten, random);
    crash_opening_everywhere(medium, rewritten, random);  // killed: the drive keeps its cache
  }
}

TEST_CASE("a disk that refuses a write while it is encrypted has what was acknowledged") {
  const FakeMedium before = used_clear_disk();
  bool is_complete = false;
  for (uint64_t refused = 0; !is_complete; ++refused) {
    CAPTURE(refused);
    REQUIRE(refused < 1000);
    FakeMedium medium = before;
    uint16_t rewritten = 0;
    {
      StoreRig rig(medium);
      REQUIRE(rig.open().ok());
      medium.fail_at = medium.operations + refused;
      is_complete = encrypt_rest(rig, &rewritten);
    }
    medium.fail_at = never;
    check_completion(medium, rewritten);
  }
}

TEST_CASE("a zone that cannot be read is not encrypted, and the disk goes on serving") {
  FakeMedium medium = used_clear_disk();
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    medium.unreadable_from = 2 * test_zone_bytes;
    medium.unreadable_to = medium.unreadable_from + 512;
    CHECK_FALSE(encrypt_rest(rig));
    CHECK(rig.cipher->boundary() == medium.unreadable_from);
    CHECK(write_marked(rig, 0, 101));
  }
  medium.unreadable_to = 0;
  SUBCASE("with both records") {}
  SUBCASE("with one record") { medium.bytes[disk::conversion_records_begin + 18] ^= std::byte{1}; }
  check_completion(medium, 1);
}

TEST_CASE("a disk whose log is in doubt after it was being encrypted is refused as damaged") {
  FakeMedium medium = crashed_after_zone(disk::conversion_records_end);
  SUBCASE("a sector is garbled") { medium.bytes[test_zone_bytes - 1] ^= std::byte{1}; }
  SUBCASE("the checksums are lost") { medium.bytes[20480 + 100] ^= std::byte{1}; }
  CHECK(StoreRig(medium).open().error().code() == Code::damaged);
}

TEST_CASE("a sector that a crash leaves unreadable does not shut a partly encrypted disk") {
  FakeMedium medium = crashed_after_zone(3 * test_zone_bytes);
  SUBCASE("in the first record") { medium.unreadable_from = disk::conversion_records_begin; }
  SUBCASE("in the last record") { medium.unreadable_from = disk::conversion_records_end - 4096; }
  SUBCASE("in free space of the zone") { medium.unreadable_from = 4 * test_zone_bytes - 4096; }
  medium.unreadable_to = medium.unreadable_from + 512;
  check_completion(medium, 0);
}

TEST_CASE("an encrypted disk without its key is locked, and neither empty nor damaged") {
  FakeMedium medium = used_encrypted_disk();
  const uint64_t operations = medium.operations;
  StoreRig rig(medium);
  rig.keys = {{test_recovery_key()}, {test_key_holders().secret}, {}};
  CHECK(rig.open().error().code() == Code::not_authorised);
  const Status bypassed = rig.blocking([&](auto done) {
    store::Store::open(rig.machine().host, rig.new_disk(), {},
                       [done](const auto& store) { done(store.ok() ? Status() : store.error()); });
  });
  CHECK(bypassed.error().code() == Code::not_authorised);
  CHECK(medium.operations == operations);
  const disk::ProbeWindow whole{0, medium.bytes};
  CHECK(disk::recognise({&whole, 1}, medium.bytes.size()).at(0).name == "encrypted-cluster-disk");
  // Older programs know only version 1.
  for (const Bytes copy : {whole.bytes.first(4096), whole.bytes.last(4096)})
    CHECK(load<uint32_t>(copy.subspan(8)) == 2);
}

TEST_CASE("an encrypted disk that crashes while it gets a new secret opens") {
  const FakeMedium before = used_encrypted_disk();
  disk::KeyHolders holders = test_key_holders();
  holders.secret = crypto::KeyPair(crypto::Key{std::byte{9}});
  io::SeededRandom random(1);
  for (uint64_t stop = 0; stop <= 2; ++stop) {
    FakeMedium medium = before;
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    rig.settle();
    REQUIRE(disk::seal_disk_key(rig.superblock, rig.cipher->key(), holders, random).ok());
    medium.stop_at = medium.operations + stop;
    const Status changed = rig.blocking(
        [&](auto done) { disk::rewrite_superblocks(*rig.cipher, rig.superblock, done); });
    REQUIRE(changed.ok() == (stop == 2));
    Fates<FakeMedium> ways(medium.unflushed.size(), 16, random);
    for (size_t way = 0; way < ways.count(); ++way) {
      FakeMedium left = ways.medium_after(medium, way);
      check_rescue(left, 0);
      if (changed.ok()) CHECK(StoreRig(left).open().error().code() == Code::not_authorised);
      StoreRig next(left);
      next.keys.secrets.push_back(holders.secret);
      check_marked(next, 0, false);
      CHECK(std::ranges::equal(Bytes(left.bytes).first(4096), Bytes(left.bytes).last(4096)));
    }
  }
}

TEST_CASE("an encrypted disk does not open after its recovery key was replaced on the drive") {
  disk::Superblock superblock =
      disk::decode_superblock(Bytes(used_encrypted_disk().bytes).first(4096)).value();
  const disk::Keyring keys{{test_key_holders().secret}, {}, {}};
  CHECK(disk::unseal_disk_key(superblock, keys).ok());
  superblock.keys.recovery_key = crypto::KeyPair(crypto::Key{}).public_key();
  CHECK_FALSE(disk::unseal_disk_key(superblock, keys).ok());
}

TEST_CASE("an encrypted page has the stored form of AES-256-XTS, and keeps its sectors of zeros") {
  FakeMedium medium(8 * 4096);
  StoreRig rig(medium);
  disk::CipherDisk device(rig.machine().reactor, rig.new_disk());
  device.use_key(crypto::Key{}, medium.bytes.size());
  const Buffer page = Buffer::allocate(4096);
  constexpr size_t offset = 5 * size_t{4096};
  std::memset(page.data(), 'x', page.size());
  REQUIRE(rig.blocking([&](auto done) { device.write(offset, page.bytes(), done); }).ok());
  medium.settle();
  // Computed from sp-disk-format(5) with the command openssl.
  CHECK(to_hex(Bytes(medium.bytes).subspan(offset, 16)) == "0284510920ea1ceabeb5f1436a5c814c");
  std::memset(&medium.bytes[offset + 512], 0, 1024);
  REQUIRE(rig.blocking([&](auto done) { device.read(offset, page.mutable_bytes(), done); }).ok());
  CHECK((as_text(page.bytes()) ==
         std::string(512, 'x') + std::string(1024, '\0') + std::string(2560, 'x')));
}

TEST_CASE("a discard waits for the zone that is being encrypted") {
  FakeMedium medium = used_clear_disk();
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  REQUIRE(begin_encrypting(rig));
  const uint64_t boundary = rig.cipher->boundary();
  rig.cipher->hold(test_zone_bytes, [] {});
  bool is_discarded = false;
  rig.cipher->discard(boundary, limits::block_bytes, [&](const Status&) { is_discarded = true; });
  rig.settle();
  CHECK_FALSE(is_discarded);
  rig.cipher->release(boundary);
  rig.settle();
  CHECK(is_discarded);
}
