// The copy of the agreed state that each disk keeps: one of its two homes is whole at any moment.
#include <doctest/doctest.h>

#include "crash/store/store_rig.h"
#include "storage/disk/state_writer.h"

using namespace sp;
using namespace sp::disk;

namespace {

std::shared_ptr<const StateCopy> copy_of(uint64_t sequence, size_t bytes) {
  auto copy = std::make_shared<StateCopy>();
  copy->sequence = sequence;
  copy->incarnation = 2;
  copy->era = 3;
  copy->era_id = 33;
  copy->index = 100 * sequence;
  copy->notes.blocks_repaired = sequence;
  copy->state.assign(bytes, std::byte(sequence));
  return copy;
}

struct Rig {
  test::FakeMachine machine{3};
  test::FakeDisk device;
  Superblock superblock;

  explicit Rig(test::FakeMedium& medium) : device(machine.reactor, medium) {
    superblock = *decode_superblock(Bytes(medium.bytes).first(superblock_bytes));
  }
  Status write(std::shared_ptr<const StateCopy> copy) {
    std::optional<Status> written;
    write_state_copy(device, superblock, std::move(copy),
                     [&](const Status& status) { written = status; });
    machine.reactor.run_until([&] { return written.has_value(); });
    return *written;
  }
  Result<StateCopy> read() {
    std::optional<Result<StateCopy>> found;
    read_state_copy(device, superblock, [&](Result<StateCopy> copy) { found = std::move(copy); });
    machine.reactor.run_until([&] { return found.has_value(); });
    return std::move(*found);
  }
};

}  // namespace

TEST_CASE(
    "the newest whole copy of the state is read, and the one before it when that is damaged") {
  test::FakeMedium medium = test::StoreRig::formatted(test::small_layout(128, 600, 40));
  Rig rig(medium);
  CHECK_EQ(state_home_bytes(rig.superblock.layout), 5 * index_chunk_bytes);
  CHECK(rig.read().error().code() == Code::not_found);
  REQUIRE(rig.write(copy_of(1, 5000)).ok());
  REQUIRE(rig.write(copy_of(2, 70'000)).ok());
  auto found = rig.read();
  REQUIRE(found.ok());
  CHECK_EQ(found->index, 200);
  CHECK_EQ(found->era_id, 33);
  CHECK_EQ(found->notes.blocks_repaired, 2);
  CHECK(found->state == copy_of(2, 70'000)->state);
  medium.bytes[state_home_offset(rig.superblock.layout, 0) + 4096 + 69'999] ^= std::byte{1};
  found = rig.read();
  REQUIRE(found.ok());
  CHECK(found->state == copy_of(1, 5000)->state);
  medium.bytes[state_home_offset(rig.superblock.layout, 1) + 40] ^= std::byte{1};
  CHECK(rig.read().error().code() == Code::not_found);
}

TEST_CASE("a state that is too large is refused, and the copy that is there stays") {
  test::FakeMedium medium = test::StoreRig::formatted(test::small_layout(128, 600, 2));
  Rig rig(medium);
  const uint64_t room = state_home_bytes(rig.superblock.layout) - state_copy_head_bytes;
  REQUIRE(rig.write(copy_of(1, room)).ok());
  CHECK(rig.write(copy_of(2, room + 1)).error().code() == Code::no_space);
  CHECK_EQ(rig.read()->index, 100);
  test::FakeMedium bare = test::StoreRig::formatted(test::small_layout());
  Rig without(bare);
  CHECK(without.write(copy_of(1, 0)).error().code() == Code::no_space);
  CHECK(without.read().error().code() == Code::not_found);
}

TEST_CASE("a new disk has room for the largest state, beside its saved index") {
  const Layout old = *plan_layout(uint64_t{256} << 30, 2), now = *plan_layout(uint64_t{256} << 30);
  CHECK_EQ(state_home_bytes(old), 32 << 20);
  CHECK_EQ(state_home_bytes(now), 192 << 20);
  CHECK_EQ(state_bytes_in_index_home(now), 0);
  CHECK_EQ(state_home_offset(now, 0), now.index_offset + now.index_bytes);
  CHECK_LE(state_home_offset(now, 1) + state_home_bytes(now), now.device_bytes - superblock_bytes);
}
