// Planned work through the API: stopping nodes, draining disks, balancing them.
#include <doctest/doctest.h>

#include "api/findings.h"
#include "fake_member.h"
#include "mgmt/planning/planned_warnings.h"
#include "schema.h"

namespace sp::mgmt::test {

namespace {

constexpr uint64_t gib = uint64_t{1} << 30;

// Disks 300 and 301 are in one node, and all sets have their third copy on 300.
struct Full : Bench {
  Full() {
    member::ServiceReport report;
    for (const auto& [id, disk] : member.row.disks)
      report.report.disks.push_back({id, 100 * gib / 4096, (id == 300 ? 80 : 20) * gib / 4096});
    member.report_list = {report};
    for (const auto& [id, set] : member.row.sets) stored->usage.sets[id] = 10 * gib;
  }
  template <class Command>
  const Command* last() {
    return member.commands.empty() ? nullptr : member.commands.back().get_if<Command>();
  }
};

}  // namespace

TEST_CASE("answers about planned work have the shape that integrations expect") {
  Full bench;
  const uint64_t now_ms = static_cast<uint64_t>(bench.host.host().clock.wall_ms());
  bench.member.row.maintenance[2] = {2, "memory", static_cast<int64_t>(now_ms),
                                     static_cast<int64_t>(now_ms + 3'600'000)};
  const std::pair<const char*, const char*> reads[] = {
      {"MaintenanceList", "MaintenanceNodesList"},
      {"VolumeBalancerStatus", "VolumeBalancerStatus"},
      {"VolumeBalancerVolumesStatus", "[VolumeBalancerVolumeStatus]"},
      {"VolumeBalancerDisksList", "{0..4095:UpDiskTarget|DownDiskTarget}"},
      {"VolumeBalancerVolumeDisks/alpha", "{0..4095:UpDiskTarget|DownDiskTarget}"},
      {"VolumeBalancerVolumeDiskSets/alpha", "VolumeBalancerVolumeDiskSets"},
      {"VolumeRelocatorStatus", "VolumeRelocatorStatus"},
      {"VolumeRelocatorDisksList", "{0..4095:UpDiskTarget|DownDiskTarget}"},
      {"VolumeRelocatorVolumeDisks/alpha", "{0..4095:UpDiskTarget|DownDiskTarget}"}};
  for (const auto& [call, type] : reads) {
    const std::string shown = call;
    CAPTURE(shown);
    CHECK(differs(bench.data("GET", call), type) == "");
  }
  const std::pair<const char*, const char*> changes[] = {
      {"MaintenanceComplete", R"({"nodeId":2})"},
      {"MaintenanceSet", R"({"nodeId":3,"duration":600,"description":"kernel"})"},
      {"DiskSoftEject/300", ""},
      {"DiskSoftEjectPause/300", ""},
      {"DiskSoftEjectCancel/300", ""},
      {"VolumeBalancerStatus", R"({"cmd":"start"})"}};
  for (const auto& [call, json] : changes) {
    const std::string shown = call;
    CAPTURE(shown);
    CHECK(differs(bench.data("POST", call, json), "ApiOk") == "");
  }
}

TEST_CASE("a copy is missing also if there is no disk for it") {
  Full bench;
  for (auto& [id, set] : bench.member.row.sets) {
    set.target.pop_back();
    set.acting = set.base = set.target;
  }
  CHECK(bench.call("GET", "SpStatus").body.find("COPIES-MISSING") != std::string::npos);
}

TEST_CASE("a drain says whether copies that its disk has lost are still being made") {
  Full bench;
  bench.member.row.disk_care[300] = {.disk = 300, .drain = map::Drain::on};
  const auto drain = [&bench] { return bench.data("GET", "SpDisksDraining").elements().at(0); };
  for (auto& [id, set] : bench.member.row.sets) {
    if (std::erase(set.acting, 300) == 0) continue;
    std::ranges::replace(set.target, 300, 301);
    set.base = set.acting;
    set.recovering = {301};
  }
  CHECK(drain()["empty"].boolean_or_false());
  CHECK(drain()["rebuilding"].boolean_or_false());
  for (auto& [id, set] : bench.member.row.sets) {
    set.acting = set.base = set.target;
    set.recovering.clear();
  }
  CHECK_FALSE(drain()["rebuilding"].boolean_or_false());
}

TEST_CASE("maintenance is refused with the reason while something hangs on the node") {
  Full bench;
  for (const DiskId disk : {200, 201}) bench.member.row.disks.at(disk).up = false;
  for (auto& [id, set] : bench.member.row.sets) std::erase(set.acting, set.target[1]);
  const std::string ask = R"({"nodeId":3,"duration":600,"description":"kernel")";
  const Response refused = bench.call("POST", "MaintenanceSet", ask + "}");
  CHECK(refused.body.find("operationRefused") != std::string::npos);
  CHECK(refused.body.find("4 disk sets of template t3 (alpha, beta) would have fewer than 2") !=
        std::string::npos);
  CHECK(bench.member.commands.empty());
  const Value check = bench.data("GET", "SpNodeCheckStop/node3");
  CHECK_FALSE(check["mayStop"].boolean_or_false());
  CHECK_EQ(check["templates"].elements()[0]["sets"].integer_or_zero(), 4);
  bench.data("POST", "MaintenanceSet", ask + R"(,"force":true})");
  const auto* begun = bench.last<map::BeginMaintenance>();
  REQUIRE(begun != nullptr);
  CHECK_EQ(begun->row.until_ms - begun->row.begun_ms, 600'000);
}

TEST_CASE("lists of disks say which are being drained") {
  Full bench;
  bench.member.row.disk_care[300] = {300, map::Drain::on};
  bench.member.row.disk_care[301] = {301, map::Drain::paused};
  const Value disks = bench.data("GET", "DisksList");
  CHECK(disks["300"]["softEject"].text_or_empty() == "on");
  CHECK(disks["300"]["state"].text_or_empty() == "draining");
  CHECK(disks["301"]["softEject"].text_or_empty() == "paused");
  CHECK(disks["200"]["softEject"].text_or_empty() == "off");
}

TEST_CASE("a disk is not drained when another one would overflow") {
  Full roomy;
  roomy.data("POST", "DiskSoftEject/300");
  CHECK(roomy.last<map::CareForDisk>() != nullptr);
  Full bench;
  bench.member.report_list[0].report.disks.back().blocks_used = 60 * gib / 4096;  // of disk 301
  const size_t before = bench.member.commands.size();
  const Response refused = bench.call("POST", "DiskSoftEject/300");
  CHECK(refused.body.find("disk 301 would be 100 % full") != std::string::npos);
  CHECK_EQ(bench.member.commands.size(), before);
}

TEST_CASE("a plan evens disks out, can be applied as it was shown, and cancelled") {
  Full bench;
  CHECK(bench.data("GET", "VolumeBalancerStatus")["status"].text_or_empty() == "ready");
  const Value plan = bench.data("GET", "SpBalancePlan");
  CHECK_EQ(plan["fullestBefore"].integer_or_zero(), 80);
  CHECK_EQ(plan["fullestAfter"].integer_or_zero(), 50);
  REQUIRE_FALSE(plan["sets"].elements().empty());
  const size_t count = plan["sets"].elements().size();
  const Value done =
      bench.data("POST", "SpBalanceApply", R"({"sets":)" + to_json(plan["sets"]) + "}");
  CHECK_EQ(done["sets"].integer_or_zero(), count);
  const auto* command = bench.last<map::RetargetSets>();
  REQUIRE(command != nullptr);
  REQUIRE_EQ(command->sets.size(), count);
  for (const auto& set : command->sets) bench.member.row.sets.at(set.set).target = set.after;
  CHECK_EQ(bench.data("GET", "SpBalanceStatus")["sets"].integer_or_zero(), count);
  CHECK(bench.data("GET", "VolumeBalancerStatus")["status"].text_or_empty() == "commiting");
  bench.data("POST", "SpBalanceCancel");
  command = bench.last<map::RetargetSets>();
  REQUIRE(command != nullptr);
  for (const auto& set : command->sets)
    CHECK(set.after == bench.member.row.sets.at(set.set).acting);
  CHECK(bench.error("GET", "SpBalancePlan", R"({"template":"none"})") == "objectDoesNotExist");
}

TEST_CASE("an empty or malformed plan is not replaced by a new one") {
  Full bench;
  const size_t before = bench.member.commands.size();
  CHECK_EQ(bench.data("POST", "SpBalanceApply", R"({"sets":[]})")["sets"].integer_or_zero(), 0);
  CHECK(bench.error("POST", "SpBalanceApply", R"({"sets":"x"})") == "invalidParam");
  CHECK_EQ(bench.member.commands.size(), before);
}

TEST_CASE("a plan with a group, set or disk that does not exist does not end the service") {
  Full bench;
  for (const std::string set :
       {R"("group":0,"set":0,"after":[101,200,300])", R"("group":77,"set":0,"after":[101,200,300])",
        R"("group":1,"set":999,"after":[101,200,300])",
        R"("group":1,"set":0,"after":[777,200,300])", R"("group":1,"set":0,"after":[])"})
    CHECK(bench.error("POST", "SpBalanceApply",
                      R"({"sets":[{"before":[100,200,300],)" + set + "}]}") != "");
}

TEST_CASE("status says once what is planned, and that it takes longer") {
  map::Map map = sample_map();
  map.maintenance[3] = {3, "memory", 1'000'000, 4'600'000};
  map.nodes.at(3).up = false;
  EndedMaintenance ended;
  const auto texts = [&](int64_t now_ms) {
    Findings findings;
    ended.follow(map, now_ms);
    planned_warnings(map, {}, ended, now_ms, findings);
    std::string all;
    for (const Finding& one : findings.all())
      all += std::string(severity_text(one.severity)) + ": " + one.text + "\n";
    return all;
  };
  CHECK(texts(2'000'000) == "note: node 3 is in maintenance until 1970-01-01 01:16 UTC, memory\n");
  CHECK(is_expected_down(map, 3, 2'000'000));
  CHECK(texts(5'000'000).starts_with("warning: the maintenance of node 3 was to end at"));
  CHECK(texts(int64_t{30} * 24 * 3600 * 1000).find("maintenance") == std::string::npos);
  CHECK_FALSE(is_expected_down(map, 3, 5'000'000));
  CHECK_FALSE(is_expected_down(map, 3, 0));  // a clock that was set back
  map.nodes.at(3).up = true;
  CHECK(texts(5'000'000) == "");
  map.nodes.at(3).up = false;
  CHECK(texts(6'000'000) == "");  // a later failure is no overrun
  map.maintenance.clear();
  map.disk_care[101] = {101, map::Drain::on};
  CHECK(texts(0).find("and 2 disk sets have nowhere to go") != std::string::npos);
  map.disk_care[101].drain = map::Drain::paused;
  CHECK(texts(0).find("which is paused: 2 disk sets") != std::string::npos);
  map.disk_care.clear();
  map.disk_care[301] = {301, map::Drain::on};
  CHECK(texts(0).starts_with("note: disk 301 is empty, and may be pulled"));
}

TEST_CASE("a node in maintenance is told of once, and its cluster is well") {
  Full bench;
  map::Map& map = bench.member.row;
  const int64_t now_ms = bench.host.host().clock.wall_ms();
  const auto warnings = [&bench] {
    const Value status = bench.data("GET", "SpStatus");
    std::string all = status["severity"].text_or_empty();
    for (const Value& one : status["warnings"].elements())
      if (one["code"].text_or_empty() != "COPIES-CROWDED") all += " " + one["code"].text_or_empty();
    return all;
  };
  map.nodes.at(3).up = false;
  for (auto& [id, service] : map.services)
    if (id.node == 3) service.up = false;
  for (const DiskId disk : {300, 301}) map.disks.at(disk).up = false;
  for (auto& [id, set] : map.sets) std::erase(set.acting, DiskId{300});
  CHECK(warnings().find("NODE-DOWN") != std::string::npos);
  CHECK(warnings().find("COPIES-MISSING") != std::string::npos);
  map.maintenance[3] = {3, "memory", now_ms, now_ms + 3'600'000};
  CHECK(warnings().find("MAINTENANCE") != std::string::npos);
  CHECK(warnings().find("COPIES-MISSING") == std::string::npos);
  map.maintenance[3].until_ms = now_ms;
  CHECK(warnings().find("NODE-DOWN") != std::string::npos);
}

}  // namespace sp::mgmt::test
