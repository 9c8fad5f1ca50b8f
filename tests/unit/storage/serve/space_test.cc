// What several servers order for one disk, each by what it was told last, finds room there.
#include "storage/serve/space.h"

#include <doctest/doctest.h>

#include <deque>
#include <random>
#include <vector>

#include "storage/store/bounds.h"

namespace sp::serve {
namespace {

constexpr DiskId disk = 7;

// A disk that servers fill. What they send arrives late, but in order; so do its answers.
struct Filling {
  struct Server {
    Space space;
    std::deque<uint64_t> sent;  // blocks of each write
    std::deque<std::pair<uint64_t, wire::DiskFill>>
        answers;                  // blocks of a write, and what was told
    std::deque<uint64_t> unsent;  // ordered while there is no connection
  };

  Filling(uint64_t seed, uint64_t blocks, size_t count) : random(seed), servers(count) {
    space.blocks_total = blocks;
    space.objects_total = 1u << 22;
    for (Server& server : servers) server.space.told(disk, space, 0, now);
  }
  uint64_t below(uint64_t end) { return random() % end; }
  void step() {
    now.ns += 1'000'000;
    Server& server = servers[below(servers.size())];
    switch (below(8)) {
      case 0:
      case 1:
      case 2:
      case 3: {
        const uint64_t blocks = use == Use::hole ? 1 : 1 + below(below(2) == 0 ? 256 : 8);
        const Space::Wish wish{use, blocks, static_cast<uint32_t>(servers.size())};
        if (server.space.room(disk, wish, now) != Space::Answer::enough) return;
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
          server.answers.emplace_back(server.sent.front(), space);
          server.sent.pop_front();
        }
        return;
      case 6:
        if (server.answers.empty() && server.sent.empty())  // asked, as after a while
          return server.space.told(disk, space, 0, now);
        [[fallthrough]];
      default:
        for (uint64_t i = below(20); i > 0 && !server.answers.empty(); --i) {
          server.space.told(disk, server.answers.front().second, 0, now);
          server.space.ended(disk, server.answers.front().first);
          server.answers.pop_front();
        }
    }
  }

  std::mt19937_64 random;
  wire::DiskFill space;
  Use use = Use::growth;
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
    CHECK_LE(filling.space.blocks_used, blocks * 96 / 100);
    CHECK_GT(filling.ordered, 5);
    if (blocks > 1000) {
      CHECK_GE(filling.space.blocks_used, blocks * 95 / 100);
      // Recovery may come between ordering and arriving.
      filling.space.blocks_used = blocks * store::share_for_recovery_percent / 100;
      for (int i = 0; i < 2'000; ++i) filling.step();
    }
    filling.use = Use::hole;
    for (int i = 0; i < 20'000; ++i) filling.step();
    CHECK_LE(filling.space.blocks_used, blocks);
  }
}

constexpr uint32_t other_servers = 3;

wire::DiskFill filled_to(uint64_t per_mille) {
  return {2'000'000, 2000 * per_mille, 0, 100'000, 0};
}

// The disk's own server and the others must agree.
Space::Answer answer_at(const wire::DiskFill& fill, Use use) {
  Space space;
  space.told(disk, fill, 0, {});
  const Space::Wish wish{use, 1, other_servers};
  CHECK_EQ(space.room(disk, wish, {}), Space::room_on_own(fill, wish));
  return space.room(disk, wish, {});
}

TEST_CASE("incoming work of all servers at once stays below the fill that empties the trash") {
  for (const uint64_t total : {28'000, 60'000, 250'000, 10'000'000}) {
    const Marks marks(total, 2);
    for (const uint64_t left : {300, 2000, 8000}) {
      const uint64_t mark = marks.of(Use::incoming_beside_trash);
      const wire::DiskFill told{
          .blocks_total = total, .blocks_used = mark - left, .objects_total = 4096};
      const uint64_t reached = mark + 2 * marks.room_for_each(told, Use::incoming_beside_trash);
      CHECK_LT(reached * 100 / total, limits::fill_percent_warning);
    }
  }
}

TEST_CASE("each kind of write stops at its own mark") {
  const std::pair<Use, uint64_t> marks[] = {{Use::incoming_beside_trash, 840},
                                            {Use::incoming, 930},
                                            {Use::growth, 950},
                                            {Use::rewrite, 960},
                                            {Use::hole, 985},
                                            {Use::overwrite, 990}};
  for (const auto& mark : marks) {
    CAPTURE(mark.second);
    CHECK_EQ(answer_at(filled_to(mark.second - 1), mark.first), Space::Answer::enough);
    CHECK_EQ(answer_at(filled_to(mark.second), mark.first), Space::Answer::full);
  }
}

TEST_CASE("overwrites that are under way delay other overwrites and holes, and refuse none") {
  wire::DiskFill fill = filled_to(990);
  fill.blocks_undecided = 40'000;
  CHECK_EQ(answer_at(fill, Use::overwrite), Space::Answer::unknown);
  CHECK_EQ(answer_at(fill, Use::hole), Space::Answer::unknown);
  CHECK_EQ(answer_at(fill, Use::growth), Space::Answer::full);
}

TEST_CASE("a disk that fills with objects refuses writes in the same order") {
  wire::DiskFill fill = filled_to(100);
  fill.objects_used = 93'000;
  CHECK_EQ(answer_at(fill, Use::incoming), Space::Answer::full);
  CHECK_EQ(answer_at(fill, Use::growth), Space::Answer::enough);
  fill.objects_used = fill.objects_total - limits::space_margin_objects;
  CHECK_EQ(answer_at(fill, Use::growth), Space::Answer::full);
  CHECK_EQ(answer_at(fill, Use::hole), Space::Answer::enough);
  fill.objects_used += limits::space_margin_objects / 2;
  CHECK_EQ(answer_at(fill, Use::hole), Space::Answer::full);
  CHECK_EQ(answer_at(fill, Use::overwrite), Space::Answer::enough);
}

TEST_CASE("a server that was idle sends one large write to a small disk that was filling up") {
  const wire::DiskFill fill{30'000, 24'000, 0, 4096, 0};
  const Space::Wish wish{Use::growth, 256, other_servers};
  Space space;
  space.told(disk, fill, 0, {});
  CHECK_EQ(space.room(disk, wish, {}), Space::Answer::enough);
  space.ordered(disk, wish.blocks);
  CHECK_EQ(space.room(disk, wish, {}), Space::Answer::unknown);
  space.told(disk, fill, 0, {});
  CHECK_EQ(space.room(disk, wish, {}), Space::Answer::enough);
}

TEST_CASE("a very small disk takes holes after recovery has filled a part of its reserve") {
  constexpr uint32_t servers = 2;
  const Marks marks(200, servers);
  for (wire::DiskFill fill{200, 128, 0, 4096, 0}; fill.blocks_used <= 200; ++fill.blocks_used) {
    CAPTURE(fill.blocks_used);
    const uint64_t for_each = marks.room_for_each(fill, Use::hole);
    if (fill.blocks_used <= 160) CHECK_GE(for_each, 2);
    CHECK_EQ(marks.room(fill, Use::growth), 0);
    CHECK_LE(fill.blocks_used + marks.room(fill, Use::hole) + servers * for_each, 200);
  }
}

TEST_CASE("a disk with much room lets every server write as much at a time as it likes") {
  wire::DiskFill fill{1u << 28, 0, 0, 1u << 22, 0};  // 1 TiB
  CHECK_GT(Marks(fill.blocks_total, 100).room_for_each(fill, Use::growth),
           uint64_t{limits::client_window_per_server} * 64);
  fill.blocks_total = 40'000;  // 160 MiB
  const Marks marks(fill.blocks_total, 8);
  CHECK_GE(marks.room_for_each(fill, Use::growth), uint64_t{limits::space_under_way_blocks});
  CHECK_GT(marks.room(fill, Use::growth), 36'000);
}

}  // namespace
}  // namespace sp::serve
