// The pages of the ranges of a snapshot, and who may ask for them.
#include "mgmt/requests/range_pages.h"

#include <deque>
#include <random>

#include "token_bench.h"

namespace sp::mgmt::test::range_pages {
namespace {

constexpr uint64_t object_blocks = limits::blocks_per_object;
using BlockFlags = std::vector<bool>;

// Two disk sets that answer as servers do, in any order. Flags may go on behind the end.
struct TwoSets final : client::Inventory {
  void look_up(uint32_t object, VolumeId since, client::ObjectBlocks& into, Done done) override {
    into = blocks_of(object, since);
    open.push_back(std::move(done));
  }
  void list(uint32_t object, VolumeId since, client::ObjectList& into, Done done) override {
    into = {.stride = 2, .next = UINT32_MAX};
    for (; object * object_blocks < content.size(); object += 2)
      if (blocks_of(object, since).changed.any()) into.objects.push_back(object);
    open.push_back(std::move(done));
  }
  client::ObjectBlocks blocks_of(uint32_t object, VolumeId since) const {
    client::ObjectBlocks blocks;
    for (size_t i = 0; i < object_blocks; ++i) {
      const uint64_t at = object * object_blocks + i;
      blocks.content[i] = content.at(at);
      blocks.changed[i] = since == 0 ? content.at(at) : written.at(at) || at >= since_blocks;
    }
    return blocks;
  }
  void answer(size_t which, Status status = {}) {
    Done done = std::move(open.at(which));
    open.erase(open.begin() + static_cast<std::ptrdiff_t>(which));
    done.call_once(std::move(status));
  }

  BlockFlags content, written;
  uint64_t since_blocks = 0;
  std::deque<Done> open;
};

BlockFlags draw_runs(std::mt19937& random, size_t count) {
  BlockFlags flags(count);
  for (auto runs = random() % 12; runs > 0; --runs) {
    const size_t first = random() % count, length = 1 + random() % (runs % 3 == 0 ? 3000 : 5);
    for (size_t at = first; at < std::min(count, first + length); ++at) flags[at] = true;
  }
  return flags;
}

// Some pages are cut short, as by the time limit of the call.
BlockFlags blocks_in_pages(TwoSets& sets, const RangeQuery& query, uint64_t start_block,
                           uint64_t block_count, std::mt19937& random) {
  BlockFlags found(block_count);
  const uint64_t size = block_count * limits::block_bytes;
  for (uint64_t next = start_block * limits::block_bytes; next != size;) {
    api::SnapshotRanges page{.size = size, .next = next};
    Task<Status> filling = fill_range_page(sets, query, page);
    while (filling.is_pending() && random() % 20 != 0) sets.answer(random() % sets.open.size());
    if (filling.is_done()) {
      REQUIRE(filling.value().ok());
      REQUIRE(page.next > next);
    }
    filling.cancel();
    sets.open.clear();
    for (const api::SnapshotRanges::Range& range : page.ranges) {
      REQUIRE((range.size > 0 && range.offset >= next));
      for (next = range.offset; next < range.offset + range.size; next += limits::block_bytes)
        found.at(next / limits::block_bytes) = true;
    }
    REQUIRE((page.next >= next && page.next <= size));
    next = page.next;
  }
  return found;
}

TEST_CASE("the pages of ranges have each changed block once, and no zeros behind the older end") {
  constexpr size_t blocks_max = 16 * object_blocks;
  for (uint32_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    TwoSets sets;
    sets.content = draw_runs(random, blocks_max);
    sets.written = draw_runs(random, blocks_max);
    sets.since_blocks = seed % 4 == 0 ? 0 : 1 + random() % blocks_max;
    const uint64_t count = seed % 5 == 0 ? blocks_max : 1 + random() % blocks_max;
    const uint64_t start = seed % 3 == 0 ? random() % count : 0;
    RangeQuery query{.since = sets.since_blocks == 0 ? 0U : 7U,
                     .since_bytes = sets.since_blocks * limits::block_bytes};
    if (seed % 2 == 0) query.ranges_enough = 1 + random() % 3;
    if (seed % 7 < 3) query.objects_max = static_cast<uint32_t>(1 + random() % 10);

    BlockFlags expected(count);
    for (uint64_t at = start; at < count; ++at)
      expected[at] = at < sets.since_blocks ? sets.written.at(at) : sets.content.at(at);
    const bool is_right = blocks_in_pages(sets, query, start, count, random) == expected;
    CHECK(is_right);
  }
}

TEST_CASE("a damaged object fails a page of ranges, and is not passed") {
  TwoSets sets;
  sets.content = BlockFlags(object_blocks, true);
  api::SnapshotRanges page{.size = limits::object_bytes};
  Task<Status> filling = fill_range_page(sets, {}, page);
  sets.answer(0);
  sets.answer(0, Error(Code::damaged, "lost"));
  REQUIRE(filling.is_done());
  CHECK(filling.value().error().code() == Code::damaged);
  CHECK(page.next == 0);
}

TEST_CASE("a tenant gets no ranges of the snapshot of another, and cannot compare with it") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme"), other = bench.tenant("other");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("ours"));
  bench.done(acme, "POST VolumeSnapshot/ours", "{'name':'own'}");
  bench.done(other, "POST VolumeCreate", TokenBench::volume("theirs"));
  const std::string id =
      bench.done(other, "POST VolumeSnapshot/theirs", "{'name':'foreign'}")["snapshotGlobalId"]
          .text_or_empty();
  // A request from the end on needs no server.
  CHECK(to_json(bench.done(acme, "GET SpSnapshotRanges/own", "{'since':'own','start':4096}")) ==
        R"({"size":4096,"next":4096,"ranges":[]})");
  for (const std::string& name : {std::string("foreign"), "~" + id, std::string("ours")}) {
    CAPTURE(name);
    CHECK(bench.outcome(acme, "GET SpSnapshotRanges/" + name, "{'start':4096}") ==
          "objectDoesNotExist");
    CHECK(bench.outcome(acme, "GET SpSnapshotRanges/own",
                        "{'since':'" + name + "','start':4096}") == "objectDoesNotExist");
  }
}

}  // namespace
}  // namespace sp::mgmt::test::range_pages
