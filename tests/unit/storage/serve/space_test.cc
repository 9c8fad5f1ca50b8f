// What several servers order for one disk, each by what it was told last, finds room there.
#include "storage/serve/space.h"

#include <doctest/doctest.h>

#include <deque>
#include <random>
#include <vector>

namespace sp::serve {
namespace {

constexpr DiskId disk = 7;

// A disk that servers fill. What they send arrives late, but in order; so do its answers.
struct Filling {
  struct Server {
    Space space;
    std::deque<uint64_t> sent;                          // blocks of each write
    std::deque<std::pair<uint64_t, uint64_t>> answers;  // blocks of a write, and what was told
    std::deque<uint64_t> unsent;                        // ordered while there is no connection
  };

  Filling(uint64_t seed, uint64_t blocks, size_t count) : random(seed), servers(count) {
    space.blocks_total = blocks;
    space.objects_total = UINT64_MAX;
    for (Server& server : servers) server.space.told(disk, for_each(), now);
  }
  uint64_t below(uint64_t end) { return random() % end; }
  uint64_t for_each() const {
    return room_of(space, static_cast<uint32_t>(servers.size())).for_each;
  }
  uint64_t kept_of(uint64_t blocks) const {
    return kept_for_holes(blocks, static_cast<uint32_t>(servers.size()));
  }
  void step() {
    now.ns += 1'000'000;
    Server& server = servers[below(servers.size())];
    switch (below(8)) {
      case 0:
      case 1:
      case 2:
      case 3: {
        const bool is_hole = below(3) == 0;
        const uint64_t blocks = is_hole ? 1 : 1 + below(below(2) == 0 ? 256 : 8);
        const uint64_t kept = is_hole ? 0 : kept_of(space.blocks_total);
        if (server.space.room(disk, blocks, kept, now) != Space::Answer::enough) return;
        server.space.ordered(disk, blocks);
        server.unsent.push_back(blocks);
        ++ordered;
        return;
      }
      case 4:
        server.sent.insert(server.sent.end(), server.unsent.begin(), server.unsent.end());
        return server.unsent.clear();
      case 5:
        for (uint64_t i = below(20); i > 0 && !server.sent.empty(); --i) {
          space.blocks_used += server.sent.front();
          server.answers.emplace_back(server.sent.front(), for_each());
          server.sent.pop_front();
        }
        return;
      case 6:
        if (server.answers.empty() && server.sent.empty())  // asked, as after a while
          return server.space.told(disk, for_each(), now);
        [[fallthrough]];
      default:
        for (uint64_t i = below(20); i > 0 && !server.answers.empty(); --i) {
          server.space.told(disk, server.answers.front().second, now);
          server.space.ended(disk, server.answers.front().first);
          server.answers.pop_front();
        }
    }
  }

  std::mt19937_64 random;
  store::Space space;
  std::vector<Server> servers;
  io::Instant now;
  uint64_t ordered = 0;
};

TEST_CASE("what several servers have under way to a disk finds room there") {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    // Very small ones, and those of which the reserve alone is enough for all.
    const uint64_t blocks = seed % 3 == 0 ? 100 : seed % 3 == 1 ? 400 : 2'000'000;
    Filling filling(seed, blocks, 2 + seed % 5);
    if (blocks > 1000) filling.space.blocks_used = blocks * 92 / 100;
    for (int i = 0; i < 20'000; ++i) filling.step();
    CHECK_LE(filling.space.blocks_used, blocks * limits::fill_percent_critical / 100);
    CHECK_GT(filling.ordered, 5);
    // Recovery may come between ordering and arriving.
    if (blocks < 1000) continue;
    filling.space.blocks_used = blocks * store::share_for_recovery_percent / 100;
    for (int i = 0; i < 2'000; ++i) filling.step();
    CHECK_LE(filling.space.blocks_used, blocks);
  }
}

TEST_CASE("a disk that is full for clients takes holes, and no more of them than it has room for") {
  store::Space space;
  space.blocks_total = 2'000'000;
  space.objects_total = 1u << 22;
  constexpr uint32_t servers = 3;
  const uint64_t kept = kept_for_holes(space.blocks_total, servers);
  const uint64_t share = space.blocks_total * limits::fill_percent_critical / 100;
  space.blocks_used = share - room_reserve(share, servers);
  const Room full = room_of(space, servers);
  CHECK_EQ(full.free, 0);
  CHECK_GT(full.for_holes, 0);
  Space told;
  const io::Instant now{1};
  told.told(disk, full.for_each, now);
  CHECK_EQ(told.room(disk, 1, kept, now), Space::Answer::full);
  CHECK_EQ(told.room(disk, 1, 0, now), Space::Answer::enough);
  // Stripes and recovery have taken all that a store gives them.
  space.blocks_used = space.blocks_total * store::share_for_recovery_percent / 100;
  CHECK_GT(room_of(space, servers).for_holes, 0);
  told.told(disk, room_of(space, servers).for_each, now);
  CHECK_EQ(told.room(disk, 1, kept, now), Space::Answer::full);
  CHECK_EQ(told.room(disk, 1, 0, now), Space::Answer::enough);
  space.blocks_used += kept * servers;
  CHECK_EQ(room_of(space, servers).for_each, 0);
  // Full of objects, of which each object with holes is one.
  space.blocks_used = 0;
  space.objects_used = space.objects_total - limits::space_margin_objects;
  told.told(disk, room_of(space, servers).for_each, now);
  CHECK_EQ(told.room(disk, 1, kept, now), Space::Answer::full);
  CHECK_EQ(told.room(disk, 1, 0, now), Space::Answer::enough);
  space.objects_used += limits::space_margin_objects / 2;
  CHECK_EQ(room_of(space, servers).for_each, 0);
}

TEST_CASE("a very small disk takes holes after recovery has filled a part of its reserve") {
  store::Space space;
  space.blocks_total = 200;
  space.objects_total = 1u << 22;
  constexpr uint32_t servers = 2;
  for (space.blocks_used = 128; space.blocks_used <= space.blocks_total; ++space.blocks_used) {
    CAPTURE(space.blocks_used);
    const Room room = room_of(space, servers);
    if (space.blocks_used <= 160) CHECK_GE(room.for_each, 2);
    CHECK_EQ(room.free, 0);
    CHECK_LE(room.for_each, kept_for_holes(space.blocks_total, servers));
    CHECK_LE(space.blocks_used + room.for_holes + servers * room.for_each, space.blocks_total);
  }
}

TEST_CASE("a disk with much room lets every server write as much at a time as it likes") {
  store::Space space;
  space.blocks_total = 1u << 28;  // 1 TiB
  space.objects_total = 1u << 22;
  CHECK_GT(room_of(space, 100).for_each, uint64_t{limits::client_window_per_server} * 64);
  space.blocks_total = 40'000;  // 160 MiB
  CHECK_GE(room_of(space, 8).for_each, uint64_t{limits::space_under_way_blocks});
  CHECK_GT(room_of(space, 8).free, 36'000);
}

}  // namespace
}  // namespace sp::serve
