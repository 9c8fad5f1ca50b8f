// Erasure coding through the API: its call, its figures, and what sp-status finds.
#include "checks.h"

namespace sp::mgmt::test {

namespace {

// Template t3 as 2+2 on four nodes: two bands, a disk of 1000 blocks on each node. 600 blocks are
// coded and 100 are not.
struct Coded : Bench {
  Coded() {
    map::Map& map = member.row;
    map.nodes[4] = {.id = 4, .name = "node4", .up = true};
    const ServiceId fourth{ServiceKind::server, 4, 1};
    map.services[fourth] = {.id = fourth, .up = true};
    map.disks[400] = {.id = 400, .server = fourth, .up = true};
    const std::vector<DiskId> disks{100, 200, 300, 400};
    for (uint16_t i = 0; i < 4; ++i) {
      map.nodes.at(i + 1).fault_set.clear();
      map.disks.at(disks[i]).capacity_bytes = 1000 * limits::block_bytes;
      map::DiskSet& set = map.sets.at({1, i});
      set.acting = set.base = set.target = {disks[i], disks[(i + 1) % 4], disks[(i + 2) % 4]};
      member::ServiceReport report;
      report.service = map.disks.at(disks[i]).server;
      report.report.disks = {{disks[i], 1000, 375}};
      report.report.news.coding = {{{1, 1, 25, 10, 150, 5, 0}}, {{disks[i], 1, 300}}};
      member.report_list.push_back(report);
    }
    map.codings[1] = {1, 2, 5000, 1 << 20, 90};
    map.bands[{1, 0}] = {{1, 0}, 90, disks, disks};
    map.bands[{1, 1}] = {{1, 1}, 90, {300, 400, 100, 200}, {300, 400, 100, 200}};
    stored->usage.groups[1] = 700 * limits::block_bytes;
    member.other_rules = [](const map::Command&) { return Status(); };
  }
  Value status() { return data("GET", "VolumeTemplatesStatus").elements().at(0); }
  bool finds(std::string_view text) { return mentions(call("GET", "SpStatus"), text); }
  wire::ColumnNews& columns(size_t node) {
    return member.report_list.at(node - 1).report.news.coding.columns.at(0);
  }
  map::SetCoding set(const std::string& json) {
    data("POST", "SpTemplateErasure/t3", json);
    return last_command<map::SetCoding>(*this);
  }
};

}  // namespace

TEST_CASE("what is not named of erasure coding stays as it is, an undo too") {
  Coded bench;
  map::SetCoding command = bench.set(R"({"rate":0})");
  CHECK((command.data == 2 && command.after_ms == 5000 && command.bytes_per_second == 0));
  command = bench.set(R"({"scheme":"none"})");
  CHECK((command.data == 0 && command.bytes_per_second == 1 << 20));
  bench.member.row.codings.at(1).ending = 9;
  CHECK(bench.set(R"({"afterMs":7})").data == 0);
  CHECK(bench.set(R"({"scheme":"2+2"})").data == 2);
  for (const char* wrong : {R"({"scheme":"3+2"})", R"({"rate":100})", R"({"after":1})"})
    CHECK(bench.error("POST", "SpTemplateErasure/t3", wrong) == "invalidParam");
  Bench plain;
  CHECK(plain.error("POST", "SpTemplateErasure/t3", R"({"rate":0})") == "invalidParam");
  plain.data("POST", "SpTemplateErasure/t3", R"({"scheme":"none"})");
  CHECK(plain.member.commands.empty());
}

TEST_CASE("an undo is refused unless three copies are known to fit, and takes its room at once") {
  Coded bench;
  const int64_t free = bench.status()["stored"]["free"].integer_or_zero();
  bench.member.row.codings.at(1).ending = 9;
  CHECK(bench.status()["stored"]["free"].integer_or_zero() == free - 200 * limits::block_bytes);
  bench.member.row.codings.at(1).ending = 0;
  bench.member.report_list[2].report.disks[0].blocks_used = 760;
  const std::string undo = R"({"scheme":"none"})";
  CHECK(mentions(bench.call("POST", "SpTemplateErasure/t3", undo), "disk 300 would be 91 % full"));
  bench.member.report_list.pop_back();
  CHECK(bench.error("POST", "SpTemplateErasure/t3", undo) == "tryAgain");
  CHECK(bench.member.commands.empty());
}

TEST_CASE("an undo that waits for lost blocks says so") {
  Coded bench;
  bench.columns(1).stripes_lost = 2;
  CHECK(bench.status()["erasure"]["waits"].text_or_empty().empty());
  bench.member.row.codings.at(1).ending = 9;
  CHECK(bench.status()["erasure"]["waits"].text_or_empty().starts_with("coded blocks are lost"));
}

TEST_CASE("a cluster waits while a band has too few columns") {
  Coded bench;
  const auto status = [&bench] {
    return bench.data("GET", "ServicesList")["clusterStatus"].text_or_empty();
  };
  bench.member.row.bands.at({1, 1}).columns = {300, 400, 0, 0};
  CHECK(status() == "running");
  bench.member.row.bands.at({1, 1}).columns = {300, 0, 0, 0};
  CHECK(status() == "waiting");
}

TEST_CASE("an age or a rate that is too high is refused in the units of people") {
  Coded bench;
  CHECK(mentions(bench.call("POST", "SpTemplateErasure/t3", R"({"afterMs":315360000001})"),
                 "ten years at the most"));
  CHECK(mentions(bench.call("POST", "SpTemplateErasure/t3", R"({"rate":1099511627777})"),
                 "64 KiB to 1 TiB"));
  CHECK(bench.member.commands.empty());
}

TEST_CASE("figures of erasure coding are sums, or unknown") {
  Coded bench;
  Value row = bench.status();
  CHECK(row["erasure"]["codedPercent"].integer_or_zero() == 85);
  CHECK(row["erasure"]["rawPerByte"].text_or_empty() == "2.14");
  CHECK(row["erasure"]["wasted"].integer_or_zero() == 20 * limits::block_bytes);
  CHECK(row["onDiskSize"].integer_or_zero() == 1500 * limits::block_bytes);
  CHECK(row["stored"]["capacity"].integer_or_zero() ==
        row["storedSize"].integer_or_zero() + row["stored"]["free"].integer_or_zero());
  bench.member.row.disks.at(400).up = false;
  row = bench.status();
  CHECK(row["erasure"]["raw"].is_null());
  CHECK(row["onDiskSize"].integer_or_zero() == 1500 * limits::block_bytes);
  CHECK(row["erasure"]["waits"].text_or_empty() == "2 of 2 bands: disk 400 is offline");
  bench.member.row.services.at({ServiceKind::server, 4, 1}).up = false;
  CHECK(bench.status()["erasure"]["codedPercent"].is_null());
}

TEST_CASE("bands say what they lack, and how many more losses they stand") {
  Coded bench;
  map::Map& map = bench.member.row;
  CHECK(bench.finds(R"("severity":"ok")"));
  map.bands.at({1, 1}).columns[2] = 0;
  bench.columns(1).stripes_all = 7;
  CHECK(
      bench.finds("1 of 2 bands (band 1) lacks 1 column, and stands 1 more loss; columns are "
                  "filled on disk 100"));
  CHECK(bench.finds(R"("kind":"columns","disk":100,"columns":1,"objectsAll":7)"));
  CHECK(bench.data("GET", "TasksList").elements().size() == 1);
  CHECK(bench.data("GET", "VolumesGetStatusQuick")["alpha"]["decreasedRedundancy"]
            .boolean_or_false());
  CHECK(bench.data("GET", "VolumeRelocatorStatus")["volumesToRelocate"].integer_or_zero() > 0);
  map.disks.at(400).up = false;
  CHECK(bench.finds("(band 1) lacks 2 columns, and stands no more loss; disk 400 is offline"));
  CHECK(bench.finds(R"("urgent":true)"));
  map.bands.at({1, 1}).columns[3] = 0;
  CHECK(bench.finds("(band 1) has fewer than 2 columns"));
  CHECK(bench.finds("BANDS-DOWN"));
  CHECK_FALSE(bench.data("GET", "DiskLosses/400").elements().empty());
  CHECK(bench.finds("and reads of what the others held wait"));
  map.volumes.clear();
  CHECK(bench.finds("BANDS-DOWN"));
  CHECK_FALSE(bench.finds(R"("critical")"));
}

TEST_CASE("crowded bands and bad stripes are found, and planned work is not") {
  Coded bench;
  map::Map& map = bench.member.row;
  const int64_t now_ms = bench.host.host().clock.wall_ms();
  map.maintenance[4] = {4, "", now_ms, now_ms + 60'000};
  map.disks.at(400).up = false;
  CHECK_FALSE(bench.finds("COLUMNS-MISSING"));
  map.disks.at(400).up = true;
  map.nodes.at(1).fault_set = map.nodes.at(2).fault_set = "rack";
  CHECK(bench.finds("have two columns in one node or fault set, and stand 1 more loss"));
  bench.columns(1).stripes_lost = bench.columns(2).stripes_lost = 2;
  bench.columns(3).stripes_wrong = 1;
  CHECK(bench.finds(R"(at least 2 stripes than can be computed","code":"STRIPES-LOST")"));
  CHECK(bench.finds("STRIPES-WRONG"));
  bench.columns(1).stripes_lost = bench.columns(2).stripes_lost = 0;
  bench.columns(3).stripes_wrong = 0;
  CHECK_FALSE(bench.finds("STRIPES-"));
}

TEST_CASE("a disk that holds nothing but a column may not be pulled") {
  Coded bench;
  bench.member.row.disk_care[101] = {101, map::Drain::on};
  DiskId& column = bench.member.row.bands.at({1, 1}).columns[2];
  column = 101;
  CHECK(bench.finds("disk 101 is being drained: 1 columns"));
  CHECK(mentions(bench.call("GET", "SpDisksDraining"), R"("empty":false)"));
  // A set stays with the disk that has its column until that has moved.
  column = 100;
  bench.member.row.bands.at({1, 0}).columns[0] = bench.member.row.sets.at({1, 0}).target[0] = 101;
  CHECK(bench.finds("disk 101 is being drained: 1 disk sets and 1 columns"));
  bench.member.row.bands.at({1, 0}).columns[0] = bench.member.row.sets.at({1, 0}).target[0] = 100;
  CHECK(bench.finds("disk 101 is empty, and may be pulled"));
}

}  // namespace sp::mgmt::test
