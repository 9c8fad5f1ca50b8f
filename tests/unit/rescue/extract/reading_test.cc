// What is read out of bare disks: all that was acknowledged, never what is old, and never zeros in
// the place of what is lost.
#include "unit/rescue/extract/rig.h"

using namespace sp;
using namespace sp::test;
using Kind = replicate::DamageMap::Kind;

namespace {
bare::ReadRequest of(const std::string& name) {
  bare::ReadRequest request;
  request.name = name;
  return request;
}
}  // namespace

TEST_CASE("a volume is read from either disk, with what was acknowledged and not decided there") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1, old_layer);
  disks.write(1, Version(1, 2), 2, old_layer);
  disks.write(1, Version(1, 3), 3);
  disks.a.write({web, 0}, 2, Version(1, 4), 4);
  disks.b.write({web, 0}, 2, Version(1, 4), 4);
  disks.a.keep(disks.map);
  disks.b.keep(disks.map);
  for (const std::vector<std::string>& names : {std::vector<std::string>{"a", "b"}, {"a"}, {"b"}}) {
    const auto read = disks.read(of("web"), names);
    REQUIRE(read.status->ok());
    CHECK(read.image.size() == blocks * 4096);
    CHECK(read.holds(0, 1));
    CHECK(read.holds(1, 3));
    CHECK(read.holds(2, 4));
    CHECK(read.is_zero(3));
  }
  CHECK(disks.read(of("7"), {"a"}).holds(1, 2));
  CHECK(disks.read(of("nobody")).status->error().code() == Code::not_found);
}

TEST_CASE("early content is read as the newest, but does not make its disk the newest") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1);
  disks.a.write({web, 0}, 0, early_version(1, 1), 2);
  disks.b.write({web, 0}, 0, Version(1, 2), 2);
  disks.b.write({web, 0}, 0, Version(1, 3), 3);
  disks.a.keep(disks.map);
  CHECK(disks.read(of("web"), {"a"}).holds(0, 2));
  CHECK(disks.read(of("web"), {"a", "b"}).holds(0, 3));
}

TEST_CASE("what was discarded above a snapshot does not come back") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1, old_layer);
  disks.write(1, Version(1, 2), 2, old_layer);
  Buffer holes = Buffer::zeroed(4096);
  holes.data()[0] = std::byte{2};  // block 1
  for (TestDisk* disk : {&disks.a, &disks.b}) {
    const auto record =
        StoreRig::record(store::WriteKind::data, {web | map::hole_bit, 0}, 0, 1, Version(1, 3));
    const auto crcs = crcs_of(holes);
    REQUIRE(disk->rig
                .blocking([&](store::Store::Done done) {
                  disk->rig.store->prepare(record, crcs, holes, 0, std::move(done));
                })
                .ok());
    disk->decide(Version(1, 3));
  }
  disks.a.keep(disks.map);
  const auto read = disks.read(of("web"));
  REQUIRE(read.status->ok());
  CHECK(read.holds(0, 1));
  CHECK(read.is_zero(1));
}

TEST_CASE("a copy that has missed writes is not taken for the volume, unless that is asked for") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1);
  disks.b.keep(disks.map);
  disks.a.join(2);  // it went on alone
  disks.a.write({web, 0}, 0, Version(2, 1), 2);
  disks.a.decide(Version(2, 1));
  disks.map.index = 20;
  disks.map.sets[set].epoch = 2;
  disks.map.sets[set].acting = disks.map.sets[set].base = {5};
  disks.a.keep(disks.map);
  disks.b.keep(disks.map);  // it has come back, and got nothing yet
  CHECK(disks.read(of("web")).holds(0, 2));
  auto request = of("web");
  const auto refused = disks.read(request, {"b"});
  REQUIRE_FALSE(refused.status->ok());
  CHECK(refused.status->error().message().find("disk 5") != std::string::npos);
  request.outdated = true;
  CHECK(disks.read(request, {"b"}).holds(0, 1));
}

TEST_CASE("a damaged block comes from the other disk, in its very version, or is named") {
  TwoDisks disks;
  for (uint16_t block = 0; block < 4; ++block)
    disks.write(block, Version(1, 1u + block), 1u + block);
  disks.a.write({web, 0}, 2, Version(1, 9), 9);  // b does not have this one
  disks.a.decide(Version(1, 9));
  disks.a.rot({web, 0}, 1);
  disks.a.rot({web, 0}, 2);
  disks.map.sets[set].base = disks.map.sets[set].acting = {5};
  disks.a.keep(disks.map);
  auto request = of("web");
  const auto refused = disks.read(request);
  REQUIRE_FALSE(refused.status->ok());
  CHECK(refused.status->error().code() == Code::damaged);
  CHECK(refused.status->error().message().find("4 KiB at 8192") != std::string::npos);
  request.skip_damaged = true;
  const auto read = disks.read(request);
  REQUIRE(read.status->ok());
  CHECK(read.holds(1, 2));
  CHECK(read.is_zero(2));
  CHECK(read.holds(3, 4));
  CHECK(read.damage.bytes(Kind::lost) == 4096);
  CHECK(read.damage.file("me").find("0x00002000  0x00001000  -\n") != std::string::npos);
}

TEST_CASE("a disk set of which no disk is here is lost, and not zeros") {
  TwoDisks disks;
  disks.map.groups[1].set_count = 2;
  disks.map.sets[{1, 1}] = disks.map.sets[set];
  disks.map.sets[{1, 1}].id = {1, 1};
  disks.map.sets[{1, 1}].acting = disks.map.sets[{1, 1}].base =
      disks.map.sets[{1, 1}].target = {30};
  disks.map.volumes[web].size_bytes = 2 * limits::object_bytes;
  disks.a.keep(disks.map);
  auto request = of("web");
  const auto refused = disks.read(request);
  REQUIRE_FALSE(refused.status->ok());
  CHECK(refused.status->error().message().find("disk 30") != std::string::npos);
  request.skip_damaged = true;
  CHECK(disks.read(request).damage.bytes(Kind::lost) == limits::object_bytes);
}

TEST_CASE("a disk that has served under another past of the cluster is left out") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1);
  disks.map.eras[1] = {1, 77, 0, 1, 0};
  disks.map.index = 30;
  disks.a.keep(disks.map, 1, 77);
  map::Map other = disks.map;
  other.eras[1].id = 78;
  other.index = 25;
  disks.b.write({web, 0}, 0, Version(5, 1), 66);
  disks.b.join(5);
  disks.b.keep(other, 1, 78);
  const auto read = disks.read(of("web"));
  REQUIRE(read.problems.size() == 2);
  CHECK(read.problems[0].empty());
  CHECK(read.problems[1].find("another past") != std::string::npos);
  CHECK(read.holds(0, 1));
}

TEST_CASE("blocks of a deleted volume are found by their records, as long as they are whole") {
  TwoDisks disks;
  constexpr VolumeId gone = 12;
  for (uint16_t block = 0; block < 8; ++block)
    disks.write(block, Version(1, 1u + block), 1u + block, gone);
  disks.a.rot({gone, 0}, 3);
  disks.b.rot({gone, 0}, 3);
  disks.b.rot({gone, 0}, 4);
  for (TestDisk* disk : {&disks.a, &disks.b}) REQUIRE(disk->rig.remove_volume(gone).ok());
  disks.a.keep(disks.map);
  auto request = of("12");
  CHECK_FALSE(disks.read(request).status->ok());
  request.deleted = request.skip_damaged = true;
  const auto read = disks.read(request);
  REQUIRE(read.status->ok());
  for (const uint32_t block : {0, 1, 2, 4, 5, 6, 7}) CHECK(read.holds(block, 1 + block));
  CHECK(read.is_zero(3));
  CHECK(read.damage.bytes(Kind::lost) == 4096);
  CHECK(read.damage.bytes(Kind::unknown) == limits::object_bytes - 8 * 4096);
}

TEST_CASE("a name that fits two deleted volumes, or a volume and a layer, is refused with both") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1, old_layer);
  disks.write(0, Version(1, 2), 2, 12);
  for (const VolumeId id : {12, 13}) {
    map::Volume& row = disks.map.volumes[id] = disks.map.volumes.at(web);
    row.id = id;
    row.name.clear();
    disks.map.trash[id] = {id, "db", 0, 0};
  }
  disks.map.volumes.at(web).name = "12";
  disks.a.keep(disks.map);
  const Error both = disks.read(of("db")).status->error();
  CHECK(both.code() == Code::invalid);
  CHECK(both.message().find("\n~12 ") != std::string::npos);
  CHECK(both.message().find("\n~13 ") != std::string::npos);
  CHECK(disks.read(of("~12")).holds(0, 2));
  CHECK(disks.read(of("12")).status->error().code() == Code::invalid);
  CHECK(disks.read(of("12,")).holds(0, 2));
  CHECK(disks.read(of("~9")).holds(0, 1));
}

TEST_CASE("a volume from another member is read by its global id, but not while it is moving") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1);
  disks.map.cluster.feature_level = map::level_of_systems;
  map::Volume& row = disks.map.volumes.at(web);
  row.born_in = 0xb0b;
  row.born_as = 77;
  row.moves = 1;
  SUBCASE("it has arrived") {}
  SUBCASE("it is moving") { row.transit = 5; }
  disks.a.keep(disks.map);
  bare::ReadRequest request = of("~" + map::global_id_text(0xb0b, 77));
  CHECK_EQ(disks.read(request).status->ok(), row.transit == 0);
  request.outdated = true;
  CHECK(disks.read(request).holds(0, 1));
}

TEST_CASE("a volume is not read without a layer that is newer than the state, unless asked for") {
  TwoDisks disks;
  disks.write(0, Version(1, 1), 1);
  disks.a.keep(disks.map);
  disks.write(0, Version(1, 2), 2, 21);
  bare::ReadRequest request = of("web");
  const auto refused = disks.read(request);
  REQUIRE_FALSE(refused.status->ok());
  CHECK(refused.status->error().message().find("name 21,9,7 ") != std::string::npos);
  CHECK(disks.read(of("21,9,7")).holds(0, 2));
  request.outdated = true;
  CHECK(disks.read(request).holds(0, 1));
}
