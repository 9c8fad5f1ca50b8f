// The pure parts of --record and --check. tests/sim/laws/pulled_plug_test.cc has whole clusters.
#include <doctest/doctest.h>

#include <map>
#include <sstream>

#include "platform/io/random.h"
#include "tools/bench/record_text.h"

namespace sp::bench {
namespace {

constexpr Recording some_recording{7, 8, 9, 0xabcdef, 3, 8192, 2};

std::vector<std::byte> stamped(const Recording& recording, uint64_t offset, uint64_t pass) {
  std::vector<std::byte> content(recording.write_bytes);
  stamp(recording, offset, pass, content);
  return content;
}

Result<Record> record_of(const std::string& text) {
  RecordReader reader;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) SP_CHECK(reader.take(line));
  return reader.finish();
}

wire::DiskLog log_at(uint32_t session, uint64_t opened_at, uint64_t durable_to) {
  return {.disk = 1,
          .uuid = 5,
          .opening = session * 1000 + opened_at,
          .session = session,
          .opened_at = opened_at,
          .durable_to = durable_to};
}

// It has confirmed position 30, and has fallen silent at that time.
DiskStory story_until(uint64_t silent_ms) {
  DiskStory story;
  for (const uint64_t step : {1, 2, 3}) story.take(step * 100, log_at(4, 5, step * 10));
  story.fall_silent(silent_ms);
  return story;
}

TEST_CASE("the counts of the streams tell the pass of each place") {
  io::SeededRandom random(1);
  for (int round = 0; round < 200; ++round) {
    Recording recording{.objects = 1 + random.below(7),
                        .write_bytes = uint64_t{1} << (19 + random.below(4))};
    recording.depth = 1 + random.below(recording.places());
    REQUIRE(recording.check().ok());
    std::vector<uint64_t> counts(recording.depth);
    std::map<uint64_t, uint64_t> writes;  // by offset
    for (uint64_t left = random.below(200); left > 0; --left) {
      const uint64_t stream = random.below(recording.depth);
      const uint64_t turn = counts[stream]++ % recording.places_of(stream);
      ++writes[recording.offset_of(stream + turn * recording.depth)];
    }
    for (uint64_t at = 0; at < recording.objects << 22; at += recording.write_bytes)
      REQUIRE(recording.pass_of(recording.place_at(at), counts) == writes[at]);
    REQUIRE(writes.size() == recording.places());
  }
}

TEST_CASE("a recording refuses sizes that do not fit, and takes the nearest that do") {
  const auto fits = [](uint64_t objects, uint64_t write_bytes, uint64_t depth) {
    return Recording{0, 0, 0, 0, objects, write_bytes, depth}.check().ok();
  };
  CHECK((fits(1, 4096, 1024) && fits(1, 4 << 20, 1)));
  CHECK_FALSE((fits(0, 4096, 1) || fits(1, 4096, 1025) || fits(1, 12288, 1)));
  CHECK_FALSE((fits(1, 2048, 1) || fits(2, 8 << 20, 1) || fits(1, 4096, 0)));
}

TEST_CASE("a write is intact, missing, old, torn or foreign") {
  const Recording& own = some_recording;
  const auto state = [&](const std::vector<std::byte>& content) {
    return judge_write(own, 8192, 2, content);
  };
  const auto mixed = [&](uint64_t first_pass, uint64_t second_pass, ptrdiff_t first_bytes) {
    auto content = stamped(own, 8192, second_pass);
    std::copy_n(stamped(own, 8192, first_pass).begin(), first_bytes, content.begin());
    return state(content);
  };
  CHECK(state(stamped(own, 8192, 2)) == WriteState::intact);
  CHECK(mixed(3, 2, 4096) == WriteState::intact);  // the next write was in flight
  CHECK(mixed(3, 2, 512) == WriteState::torn);
  CHECK(mixed(2, 1, 4096) == WriteState::torn);
  CHECK(state(stamped(own, 8192, 1)) == WriteState::old);
  CHECK(state(std::vector<std::byte>(8192)) == WriteState::missing);
  CHECK(state(stamped(own, 0, 2)) == WriteState::missing);
  CHECK(state(stamped({7, 8, 8, 1, 3, 8192, 2}, 8192, 5)) == WriteState::missing);
  CHECK(state(stamped({7, 8, 10, 1, 3, 8192, 2}, 8192, 0)) == WriteState::foreign);
  auto changed = stamped(own, 8192, 2);
  changed[8000] ^= std::byte{1};
  CHECK(state(changed) == WriteState::foreign);
  CHECK(judge_write(own, 8192, 0, std::vector<std::byte>(8192)) == WriteState::intact);
}

TEST_CASE("a record that is cut demands less, and one that is damaged is refused") {
  const Recording& own = some_recording;
  const std::string start = head_line(own) + log_line(own, 1, log_at(1, 2, 3));
  const std::string first = start + counts_line(own, {10, 20});
  const std::string second = first + counts_line(own, {100, 200});
  const std::string all = second + end_line(own, 44);
  for (size_t size = 0; size <= all.size(); ++size) {
    const auto record = record_of(all.substr(0, size));
    REQUIRE(record.ok() == (size + 1 >= first.size()));
    if (!record.ok()) continue;
    CHECK(record->acknowledged() == (size + 1 >= second.size() ? 300 : 30));
    CHECK(record->longest_wait_ms.has_value() == (size + 1 >= all.size()));
  }
  for (size_t at = 0; at + 1 < second.size(); ++at) {
    std::string damaged = all;
    damaged[at] ^= 1;
    CHECK_FALSE(record_of(damaged).ok());
  }
  CHECK(record_of(first + std::string(5000, '\0') + "\nx\n").ok());
  Recording other = own;
  ++other.nonce;
  CHECK(record_of(first + counts_line(other, {900, 900}))->acknowledged() == 30);
  CHECK_FALSE(record_of(all + all).ok());
}

TEST_CASE("a disk must open at each position that it has confirmed") {
  const auto after = [](DiskStory story, const wire::DiskLog& log) {
    story.take(0, log);
    return story;
  };
  CHECK(after(story_until(300), log_at(5, 30, 40)).result() == DiskResult::kept);
  CHECK(after(story_until(300), log_at(5, 29, 40)).result() == DiskResult::lost);
  CHECK(after(story_until(300), log_at(5, 10, 40)).why() ==
        "lost at least 100 ms of writes that it had confirmed");
  CHECK(after(story_until(300), log_at(6, 35, 40)).result() == DiskResult::unknown);
  CHECK(after(story_until(300), log_at(6, 25, 40)).result() == DiskResult::lost);
  CHECK(after(story_until(300), log_at(4, 5, 40)).result() == DiskResult::untested);
  CHECK(after(story_until(2300), log_at(5, 30, 40)).result() == DiskResult::kept);
  CHECK(after(story_until(2301), log_at(5, 30, 40)).result() == DiskResult::untested);
  wire::DiskLog replaced = log_at(1, 1, 2), repaired = log_at(5, 30, 40);
  ++replaced.uuid, ++repaired.blocks_repaired;
  CHECK(after(story_until(300), replaced).result() == DiskResult::unknown);
  CHECK(after(story_until(300), repaired).result() == DiskResult::damaged);
}

}  // namespace
}  // namespace sp::bench
