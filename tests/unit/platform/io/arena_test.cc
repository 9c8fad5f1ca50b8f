#include "platform/io/arena.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstring>
#include <thread>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"

namespace sp::io::test {

namespace {

std::unique_ptr<Arena> arena_of(size_t pieces) {
  auto arena = Arena::create(pieces * Arena::piece_bytes);
  REQUIRE(arena.ok());
  return std::move(arena).value();
}

std::vector<Buffer> buffers_of(size_t total_bytes, size_t each_bytes) {
  std::vector<Buffer> buffers(total_bytes / each_bytes);
  for (Buffer& buffer : buffers) buffer = Buffer::allocate(each_bytes);
  return buffers;
}

}  // namespace

TEST_CASE("buffers come from the arena while it lives, and older ones stay where they are") {
  const Buffer older = Buffer::allocate(4096);
  Buffer::allocate(4096);  // kept for reuse, but not in the arena
  auto arena = arena_of(1);
  CHECK(Arena::create().error().code() == Code::exists);
  CHECK_FALSE(arena->contains(older.bytes()));
  const Buffer inside = Buffer::zeroed(4096);
  CHECK(arena->contains(inside.bytes()));
  CHECK(arena->contains({arena->base(), Arena::piece_bytes}));
  CHECK_FALSE(arena->contains({arena->base() + 1, Arena::piece_bytes}));
  arena.reset();
  inside.data()[4095] = std::byte{1};  // it outlives the arena
  CHECK(Buffer::copy_of(inside.bytes()).data()[4095] == std::byte{1});
}

TEST_CASE("a subscriber of the arena hears of each piece once, before it is used") {
  const auto arena = arena_of(4);
  const auto first = buffers_of(2 * Arena::piece_bytes, limits::buffer_bytes_max);
  std::vector<size_t> heard;
  auto subscription = arena->subscribe([&](MutableBytes piece) {
    CHECK(piece.size() == Arena::piece_bytes);
    CHECK(arena->contains(piece));
    heard.push_back(arena->offset_of(piece.data()) / Arena::piece_bytes);
  });
  CHECK(heard == std::vector<size_t>{0, 1});
  const auto third = buffers_of(Arena::piece_bytes, limits::buffer_bytes_max);
  subscription.reset();
  const Buffer fourth = Buffer::allocate(4096);
  CHECK(arena->real_bytes() == 4 * Arena::piece_bytes);
  CHECK(heard == std::vector<size_t>{0, 1, 2});
}

TEST_CASE("a full arena leaves buffers to the heap until it has room again") {
  const auto arena = arena_of(1);
  auto all = buffers_of(Arena::piece_bytes, limits::buffer_bytes_max);
  CHECK_FALSE(arena->contains(Buffer::zeroed(4096).bytes()));
  CHECK(arena->overflows() == 1);
  all.pop_back();
  CHECK(arena->contains(Buffer::allocate(4096).bytes()));
}

TEST_CASE("arena memory that served small buffers serves large ones, whoever freed it") {
  const auto arena = arena_of(2);
  auto small = buffers_of(Arena::piece_bytes, 4096);
  std::thread([&small] { small.clear(); }).join();
  const auto large = buffers_of(Arena::piece_bytes, limits::buffer_bytes_max);
  CHECK(arena->real_bytes() == Arena::piece_bytes);
  CHECK(arena->overflows() == 0);
}

TEST_CASE("buffers of mixed sizes never overlap in the arena, and it stays bounded") {
  const auto arena = arena_of(16);
  std::vector<Buffer> held(64);
  size_t faults = 0;
  for (uint64_t step = 0; step < 20'000; ++step) {
    const uint64_t drawn = mix64(step);
    Buffer& place = held[drawn % held.size()];
    place = Buffer();
    const Buffer made = Buffer::allocate(1 + (drawn >> 32) % (size_t{4096} << (drawn >> 8) % 11));
    const size_t first = arena->offset_of(made.data());
    faults += first / Arena::piece_bytes != (first + made.size() - 1) / Arena::piece_bytes;
    faults += std::any_of(held.begin(), held.end(), [&made](const Buffer& other) {
      return other && other.data() < made.data() + made.size() &&
             made.data() < other.data() + other.size();
    });
    place = made;
  }
  CHECK(faults == 0);
  CHECK(arena->overflows() == 0);
  CHECK(arena->real_bytes() <= 4 * Arena::piece_bytes);
}

}  // namespace sp::io::test
