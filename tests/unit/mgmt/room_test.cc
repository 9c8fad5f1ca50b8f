// Whose the stored bytes are, and which operations there is room for.
#include <fmt/format.h>

#include "cluster/map/group_placement.h"
#include "mgmt/planning/forecast.h"
#include "mgmt/planning/holdings.h"
#include "state_bench.h"

namespace sp::mgmt::test {

namespace {

constexpr uint64_t mib = 1u << 20;

struct BillBench : StateBench {
  BillBench() { create("data", R"("template":"t","size":104857600)"); }
  void write(const std::string& volume, uint64_t size_mib) {
    stored->usage.held[map::layer_of(member.row, member.named(volume))] += size_mib * mib;
    stored->usage.groups[1] += size_mib * mib;
  }
  // In MiB, as sp-stat gets it.
  int64_t billed(const std::string& name) {
    const Value figures = data("GET", "SpSpaceFigures");
    for (const Value& row : figures["volumes"].elements())
      if (row["name"].text_or_empty() == name) return row["stored"].integer_or_zero() >> 20;
    return -1;
  }
  int64_t total(const char* part) {
    return data("GET", "SpSpaceTotal")[part].integer_or_zero() >> 20;
  }
};

// Disks of 1000 MiB. Template "t" has 3 copies on 8 of them.
struct RoomBench : StateBench {
  RoomBench() {
    agree(map::UpdatePlacementGroup{.name = "few", .add = {10, 20, 30}});
    map::PutTemplate other = state::test::put_template("small", 64);
    other.row.place_all = "few";
    agree(other);
    activate_sets();
  }
  // What the volume holds lies evenly on its sets, and on their disks.
  void fill(const std::string& name, const std::string& template_name, uint64_t size_mib) {
    const VolumeId id =
        create(name, fmt::format(R"("template":"{}","size":{})", template_name, 4000 * mib));
    stored->usage.held[id] = size_mib * mib;
    for (uint16_t i = 0; i < 64; ++i)
      stored->usage.sets[{member.row.volumes.at(id).group, i}] += size_mib * mib / 64;
    report();
  }
  void report() {
    std::map<DiskId, uint64_t> used;
    for (const auto& [id, bytes] : stored->usage.sets)
      for (const DiskId disk : member.row.sets.at(id).acting) used[disk] += bytes;
    member.report_list.clear();
    for (const auto& [id, disk] : member.row.disks) {
      member::ServiceReport& row = member.report_list.emplace_back();
      row.service = disk.server;
      row.report.disks = {{id, 1000 * mib / 4096, used[id] / 4096}};
    }
  }
  bool is_too_full(const std::string& path, const std::string& json) {
    const size_t proposed = member.commands.size();
    const Response answer = call("POST", path, json);
    return mentions(answer, "operationRefused") && mentions(answer, "% full") &&
           member.commands.size() == proposed;
  }
  Result<uint64_t> allowance(const std::string& volume) {
    return Forecast(member.row, member.report_list, &stored->usage)
        .allowance(member.row.moves.at(member.named(volume)));
  }
};

}  // namespace

TEST_CASE_FIXTURE(BillBench, "what a deleted snapshot leaves belongs to the next row above it") {
  write("data", 40);
  snapshot("data", "monday");
  write("data", 5);
  snapshot("data", "tuesday");
  write("data", 2);
  post("SnapshotDelete/monday", R"({"now":true})");
  CHECK_EQ(billed("tuesday"), 45);
  CHECK_EQ(billed("data"), 2);
  post("SnapshotDelete/tuesday", R"({"now":true})");
  CHECK_EQ(billed("data"), 47);
  CHECK_EQ(total("deleted"), 0);
}

TEST_CASE_FIXTURE(BillBench, "a snapshot in the trash keeps only what nobody else sees") {
  write("data", 40);
  const VolumeId monday = snapshot("data", "monday");
  write("data", 5);
  stored->usage.alone[monday] = 3 * mib;
  post("SnapshotDelete/monday");
  CHECK_EQ(billed("data"), 42);
  CHECK_EQ(total("trash"), 3);
  CHECK_EQ(data("GET", "SpVolumesDeleted").elements().at(0)["storedSize"].integer_or_zero(),
           3 * mib);
  snapshot("data", "tuesday");
  write("data", 90);
  post("SnapshotDelete/tuesday");
  CHECK_EQ(billed("data"), 100);  // its size
  post("VolumeDelete/data");
  CHECK_EQ(total("trash"), 135);
}

TEST_CASE_FIXTURE(BillBench, "what clones share goes to its writer, and then to the oldest clone") {
  write("data", 40);
  snapshot("data", "image");
  create("first", R"("parent":"image")");
  create("second", R"("parent":"image")");
  post("VolumeRevert/data", R"({"toSnapshot":"image"})");  // now its layer is the youngest
  post("SnapshotDelete/image", R"({"now":true})");
  CHECK_EQ(billed("data"), 40);
  post("VolumeDelete/data");
  CHECK_EQ(billed("first"), 40);
  CHECK_EQ(billed("second"), 0);
  CHECK_EQ(total("volumes"), total("storedSize"));
}

TEST_CASE_FIXTURE(BillBench, "a volume that moves keeps its bytes, also where they are coded") {
  write("data", 40);
  const VolumeId id = member.named("data");
  stored->usage.coded[id] = 16 * mib;
  post("VolumeRebase/data");
  member.command(map::BeginPass{id, member.row.moves.at(id).copy}, [](const auto&) {});
  settle();
  REQUIRE_NE(map::layer_of(member.row, id), id);
  CHECK_EQ(billed("data"), 40);
  CHECK_EQ(Holdings(member.row, stored->usage).of(id).coded, 16 * mib);
}

TEST_CASE_FIXTURE(RoomBench, "more copies are refused where the disks would fill") {
  agree(map::RaiseFeatureLevel{12});
  post("VolumeTemplateUpdate/t", R"({"replication":2,"dropCopies":true})");
  complete_recoveries();
  activate_sets();
  fill("big", "t", 2200);  // three copies fill 82 % of each disk
  post("DryRun/VolumeTemplateUpdate/t", R"({"replication":3})");
  fill("more", "t", 300);
  CHECK(is_too_full("VolumeTemplateUpdate/t", R"({"replication":3})"));
  post("VolumeTemplateUpdate/t", R"({"replication":3,"force":true})");
}

TEST_CASE_FIXTURE(RoomBench, "every way to take disks away is refused where the rest would fill") {
  fill("big", "t", 2200);  // 82 % of each disk; of seven it would be 94 %
  CHECK(is_too_full("PlacementGroupUpdate/ssd", R"({"rmDisks":[41]})"));
  CHECK(is_too_full("DiskSoftEject/41", ""));
  CHECK(is_too_full("VolumeTemplateUpdate/t", R"({"placeAll":"few"})"));
  post("VolumeTemplateUpdate/t", R"({"iops":100})");
  agree(map::DiskFailed{41, 4, "broken"});
  stored->usage.sets.erase({1, 0});
  stored->usage.missing = "disk set 0 of group 1: disk 41 is not up";
  CHECK(is_too_full("PlacementGroupUpdate/ssd", R"({"rmDisks":[31,40]})"));
  post("PlacementGroupUpdate/ssd", R"({"rmDisks":[31,40],"force":true})");
}

TEST_CASE_FIXTURE(RoomBench,
                  "a disk is not forgotten unasked where its copies would fill the others") {
  fill("big", "t", 2200);
  agree(map::ServiceDown{state::test::server(4), 4});
  CHECK(is_too_full("DiskForget/41", ""));
  post("DiskForget/41", R"({"force":true})");
}

TEST_CASE_FIXTURE(RoomBench, "a disk that is down counts, by its size and its disk sets") {
  agree(map::UpdatePlacementGroup{.name = "pair", .add = {10, 20, 40, 41}});
  map::PutTemplate pair = state::test::put_template("pair", 64);
  pair.row.place_all = "pair";
  agree(pair);
  activate_sets();
  fill("big", "pair", 800);
  agree(map::ServiceDown{state::test::server(4), 4});
  member.row.disks.at(40).capacity_bytes = 800 * mib;
  CHECK(is_too_full("DiskForget/41", ""));
  member.row.disks.at(40).capacity_bytes = 1000 * mib;
  post("DiskForget/41");
}

TEST_CASE_FIXTURE(RoomBench, "a disk that is added may not become the fullest one") {
  fill("big", "small", 850);
  fill("wide", "t", 160);
  CHECK(is_too_full("VolumeTemplateUpdate/t", R"({"placeAll":"few"})"));
  post("PlacementGroupUpdate/few", R"({"addDisks":[40]})");  // the cure for 91 %
  member.report_list.back().report.disks[0].blocks_total = 200 * mib / 4096;
  CHECK(is_too_full("PlacementGroupUpdate/few", R"({"addDisks":[41]})"));
}

TEST_CASE_FIXTURE(RoomBench, "a drain is not cancelled unasked where its disk would fill") {
  post("DiskSoftEject/41");
  agree(map::UpdatePlacementGroup{.name = "left", .add = {10, 20, 30, 41}});
  agree(map::UpdatePlacementGroup{.name = "right", .add = {11, 21, 31, 41}});
  for (const char* name : {"left", "right"}) {
    map::PutTemplate put = state::test::put_template(name, 64);
    put.row.place_all = name;
    agree(put);
  }
  activate_sets();
  fill("a", "left", 800);
  fill("b", "right", 800);  // disk 41 would get three quarters of both
  CHECK(is_too_full("DiskSoftEjectCancel/41", ""));
  SUBCASE("by force") { post("DiskSoftEjectCancel/41", R"({"force":true})"); }
  SUBCASE("by the driver rules") {
    careful = false;
    post("DiskSoftEjectCancel/41");
  }
  CHECK_FALSE(member.row.disk_care.contains(41));
}

TEST_CASE_FIXTURE(RoomBench, "a drain can be cancelled while its copies are still on the disk") {
  fill("big", "t", 2000);
  post("DiskSoftEject/41");
  SUBCASE("running") {}
  SUBCASE("paused") { post("DiskSoftEjectPause/41"); }
  post("DiskSoftEjectCancel/41");
  CHECK_FALSE(member.row.disk_care.contains(41));
}

TEST_CASE_FIXTURE(RoomBench, "two operations that each fit are not both let in") {
  fill("a", "t", 380);
  fill("b", "t", 380);
  const std::string there = R"({"template":"small"})";
  SUBCASE("one after the other") {
    post("SpVolumeMove/a", there);
    CHECK(is_too_full("SpVolumeMove/b", there));
    CHECK(is_too_full("VolumeUpdate/b", R"({"template":"small","rename":"c"})"));
    snapshot("b", "image");
    CHECK(is_too_full("VolumeCreate", R"({"template":"small","parent":"image"})"));
    CHECK(is_too_full("PlacementGroupUpdate/ssd", R"({"rmDisks":[11,21,31,41]})"));
    post("SpVolumeMoveCancel/a");
    post("PlacementGroupUpdate/ssd", R"({"rmDisks":[11,21,31,41]})");
    CHECK(is_too_full("SpVolumeMove/a", there));
  }
  SUBCASE("at once") {
    const auto first = start("POST", "SpVolumeMove/a", there);
    const auto second = start("POST", "SpVolumeMove/b", there);
    settle();
    CHECK_EQ(first->value().status, 200);
    CHECK(mentions(second->value(), "on their way there"));
  }
}

TEST_CASE_FIXTURE(RoomBench, "a driver's move that does not fit is accepted, and waits") {
  fill("a", "t", 1000);
  CHECK(is_too_full("VolumeUpdate/a", R"({"template":"small"})"));
  careful = false;
  post("VolumeUpdate/a", R"({"template":"small"})");
  CHECK(allowance("a").error().code() == Code::refused);
}

TEST_CASE_FIXTURE(RoomBench, "a move that has ceased to fit waits, and gives back its room") {
  fill("a", "t", 380);
  bool forced = false;
  SUBCASE("unforced") {}
  SUBCASE("forced") { forced = true; }
  post("SpVolumeMove/a", fmt::format(R"({{"template":"small","force":{}}})", forced));
  CHECK_EQ(*allowance("a"), UINT64_MAX);
  fill("other", "small", 500);
  if (forced)
    CHECK_LT(*allowance("a"), 150 * mib);
  else
    CHECK(allowance("a").error().code() == Code::refused);
  fill("more", "small", 300);
  CHECK(allowance("a").error().code() == Code::refused);
  stored->usage.held[member.row.moves.begin()->second.copy] = 100 * mib;
  CHECK(allowance("a").error().code() == Code::no_space);
}

TEST_CASE_FIXTURE(RoomBench, "a move that would empty the trash is refused, or else it waits") {
  fill("a", "t", 380);
  fill("old", "small", 340);
  stored->usage.alone[member.named("old")] = 4000 * mib;  // the map has disks of 1 TiB
  post("VolumeDelete/old");
  CHECK(mentions(call("POST", "SpVolumeMove/a", R"({"template":"small"})"), "empty the trash"));
  SUBCASE("that of a driver") {
    careful = false;
    post("VolumeUpdate/a", R"({"template":"small"})");
    REQUIRE_FALSE(allowance("a").ok());
    CHECK(allowance("a").error().code() == Code::refused);
    CHECK(allowance("a").error().message().ends_with("until you empty the trash"));
    member.row.trash.clear();
    CHECK(allowance("a").ok());
  }
  SUBCASE("forced") {
    post("SpVolumeMove/a", R"({"template":"small","force":true})");
    CHECK(allowance("a").ok());
  }
}

TEST_CASE_FIXTURE(RoomBench,
                  "the snapshot is refused after which writes could run out of objects") {
  fill("a", "small", 10);  // 1000 objects on each of three disks, if it is written in full
  const auto hold = [this](uint64_t objects) {
    for (auto& [id, disk] : member.row.disks) disk.capacity_bytes = 100 * mib;
    for (auto& service : member.report_list) {
      service.report.disks[0].objects_used = objects;
      service.report.disks[0].objects_total = 10'000;
    }
  };
  hold(6000);
  CHECK_FALSE(mentions(call("GET", "SpStatus", ""), "full of objects"));
  hold(8000);
  CHECK(mentions(call("GET", "SpStatus", ""), "so snapshots will soon be refused"));
  hold(8600);
  CHECK(mentions(call("GET", "SpStatus", ""), "so snapshots are refused"));
  const size_t proposed = member.commands.size();
  CHECK(mentions(call("POST", "VolumeSnapshot/a", "{}"), "the snapshot was not taken"));
  CHECK_EQ(member.commands.size(), proposed);
  hold(8000);
  CHECK_NE(snapshot("a", "last"), 0);
  hold(8600);
  CHECK(mentions(call("POST", "VolumeSnapshot/a", "{}"), "the snapshot was not taken"));

  // Far from the limit, the next snapshots do not check again for a moment.
  hold(1000);
  CHECK_NE(snapshot("a", "checked"), 0);
  hold(8600);
  CHECK_NE(snapshot("a", "unchecked"), 0);
  world.run_for(std::chrono::milliseconds(300));
  hold(8600);
  CHECK(mentions(call("POST", "VolumeSnapshot/a", "{}"), "the snapshot was not taken"));
}

TEST_CASE("the forecast keeps the shares that balancing has chosen, as placement does") {
  const RoomBench bench;
  map::Map map = bench.member.row;
  const map::Template& row = map.templates.at("t");
  for (auto& [id, set] : map.sets)
    if (id.group == row.group && id.index % 4 != 0)
      std::ranges::replace(set.target, DiskId{11}, DiskId{10});
  const Rearrangement forecast = placed_after(map, {row.place_all}, [](map::Map&) {});
  const map::PlacementResult placed = map::place_group(map, row.group);
  size_t different = 0;
  for (size_t i = 0; i < placed.sets.size(); ++i)
    different += forecast.sets.at({row.group, static_cast<uint16_t>(i)}) != placed.sets[i] ? 1 : 0;
  CHECK(placed.sets.size() == map.groups.at(row.group).set_count);
  CHECK(different == 0);
}

}  // namespace sp::mgmt::test
