// Coded data that goes back to copies, slowly or on disks that are nearly full.
#include "coding_rig.h"

namespace sp::sim {
namespace {

ClusterOptions with_many_objects() {
  ClusterOptions options = CodingRig::coded(4);
  options.volume_bytes = uint64_t{1024} * limits::object_bytes;
  return options;
}

bool write_object(CodingRig& rig, uint64_t object, size_t blocks) {
  const Buffer& data = rig.buffers.emplace_back(Buffer::allocate(blocks * limits::block_bytes));
  std::memset(data.data(), 1, data.size());
  Status outcome;
  bool done = false;
  rig.clients[0].volume->write(object * limits::object_bytes, data.bytes(), [&](Status status) {
    outcome = std::move(status);
    done = true;
  });
  return rig.end_of(outcome, done).ok();
}

// The sum of what the servers report about the group.
wire::CodedNews news_of(CodingRig& rig) {
  wire::CodedNews sum;
  for (ServerProcess& process : rig.servers) {
    const member::Report report = process.server->make_report();
    for (const wire::CodedNews& news : report.news.coding.groups) {
      sum.sets += news.sets;
      sum.blocks_plain += news.blocks_plain;
      sum.blocks_coded += news.blocks_coded;
      if (!news.trouble.empty()) sum.trouble = news.trouble;
    }
  }
  return sum;
}

void code_objects(CodingRig& rig, uint64_t first, uint64_t count, size_t blocks) {
  const uint64_t before = news_of(rig).blocks_coded;
  for (uint64_t object = first; object < first + count; ++object)
    REQUIRE(write_object(rig, object, blocks));
  rig.go();
  rig.until([&] { return news_of(rig).blocks_coded == before + count * blocks; });
  rig.rate(0);
  rig.until_no_loans();
}

uint64_t fill_percent(CodingRig& rig) {
  uint64_t most = 0;
  for (uint32_t part = 0; part < rig.parts.size(); ++part) {
    const store::Space space = rig.store_of(part).space();
    most = std::max(most, space.blocks_used * 100 / space.blocks_total);
  }
  return most;
}

TEST_CASE("coding: a slow undo is counted while it runs, also after a restart") {
  constexpr uint64_t objects = 300, blocks = 4;
  CodingRig rig(with_many_objects());
  code_objects(rig, 4, objects, blocks);
  rig.rate(uint64_t{64} << 10, 0);
  rig.world.run_for(seconds(5));
  CHECK(news_of(rig).blocks_coded < objects * blocks);
  rig.restart_leaders();
  rig.world.run_for(seconds(5));
  CHECK_EQ(news_of(rig).sets, 2);
  CHECK(news_of(rig).blocks_coded > 0);
  rig.rate(map::coding_bytes_per_second, 0);
  const VolumeId ending = rig.control.map().codings.at(rig.group).ending;
  rig.until([&] { return rig.control.is_empty(ending); });
  rig.until([&] { return news_of(rig).blocks_plain == objects * blocks; });
}

TEST_CASE("coding: an undo that has no room says so, and goes on when it has some") {
  CodingRig rig(with_many_objects());
  code_objects(rig, 4, 8, 64);
  uint64_t next = 12;
  while (write_object(rig, next, 64)) ++next;
  rig.rate(map::coding_bytes_per_second, 0);
  rig.until([&] { return news_of(rig).trouble == wire::no_room_for_copies; });
  for (uint64_t object = 12; object < next; ++object)
    rig.discard(0, object * limits::blocks_per_object, 64);
  const VolumeId ending = rig.control.map().codings.at(rig.group).ending;
  rig.until([&] { return rig.control.is_empty(ending); });
  CHECK_EQ(news_of(rig).trouble, "");
}

TEST_CASE("coding: a merge of coded blocks goes on when the disks are large") {
  ClusterOptions options = CodingRig::coded();
  options.disk_bytes = uint64_t{4} << 30;
  CodingRig rig(options);
  rig.fill();
  const VolumeId first = rig.take(rig.source, "s1");
  rig.put(0, 4, 8);
  rig.code();
  const VolumeId second = rig.take(rig.source, "s2");
  rig.agree(map::DeleteVolume{first});
  rig.agree(map::DeleteVolume{second});
  REQUIRE_FALSE(rig.merges().empty());
  for (int turn = 0; turn < 100 && !rig.merges().empty(); ++turn) {
    rig.world.run_for(milliseconds(200));
    rig.splice();
  }
  CHECK(rig.merges().empty());
  CHECK_EQ(rig.wrong(), "");
}

TEST_CASE("coding: a merge of coded blocks leaves the last free space to clients") {
  constexpr size_t blocks = 64;
  CodingRig rig(with_many_objects());
  rig.fill();
  rig.code();
  rig.until([&] { return news_of(rig).blocks_coded == 16; });
  const VolumeId first = rig.take(rig.source, "s1");
  const uint64_t objects = rig.store_of(0).space().blocks_total / blocks / 4 * 2;
  code_objects(rig, 4, objects, blocks);
  const VolumeId second = rig.take(rig.source, "s2");
  const uint64_t filler = 4 + objects;
  uint64_t next = filler;
  while (fill_percent(rig) < 85) REQUIRE(write_object(rig, next++, blocks));
  rig.agree(map::DeleteVolume{first});
  rig.agree(map::DeleteVolume{second});
  REQUIRE_FALSE(rig.merges().empty());
  rig.world.run_for(seconds(10));
  CHECK(write_object(rig, next, 8));
  CHECK(write_object(rig, next + 1, 8));
  for (uint64_t object = filler; object < next; ++object)
    rig.discard(0, object * limits::blocks_per_object, blocks);
  for (int turn = 0; turn < 300 && !rig.merges().empty(); ++turn) {
    rig.world.run_for(milliseconds(200));
    rig.splice();
  }
  CHECK(rig.merges().empty());
  CHECK_EQ(rig.wrong(), "");
}

}  // namespace
}  // namespace sp::sim
