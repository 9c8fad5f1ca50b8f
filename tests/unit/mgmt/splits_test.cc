// Splitting through the API: its calls, its finding, and the steps that management proposes.
#include "cluster/map/split_rules.h"
#include "mgmt/planning/forecast.h"
#include "mgmt/planning/split_plan.h"
#include "mgmt/planning/views.h"
#include "state_bench.h"

namespace sp::mgmt::test {
namespace {

struct SplitBench : StateBench {
  Value sets() { return data("GET", "SpTemplatesDiskSets").elements().at(0); }
  const map::AllocationGroup& group() const { return agreed.map().groups.at(1); }
  SplitStep step(const std::vector<member::ServiceReport>* reports = nullptr) const {
    return next_split(agreed.map(), group(), reports);
  }
  // Each disk has 1000 blocks, and each set has 10 coded ones.
  std::vector<member::ServiceReport> reports_with(uint64_t blocks_used) const {
    member::ServiceReport report;
    report.service = state::test::server(1);
    for (const auto& [id, disk] : agreed.map().disks)
      report.report.disks.push_back({id, 1000, blocks_used});
    report.report.news.coding.groups = {{.group = 1, .sets = 64, .blocks_coded = 640}};
    return {report};
  }
};

}  // namespace

TEST_CASE("a template is split step by step to the number that was asked for") {
  SplitBench bench;
  CHECK_FALSE(bench.step().command);
  for (const char* wrong : {"{}", R"({"diskSets":100})", R"({"diskSets":128,"automatic":true})"})
    CHECK(bench.error("POST", "SpTemplateSplit/t", wrong) == "invalidParam");
  bench.create("v", R"("template":"t","size":1073741824)");
  bench.post("SpTemplateSplit/t", R"({"diskSets":256})");
  CHECK(mentions(bench.call("GET", "SpTemplatesDiskSets"), R"("goal":256,"automatic":false)"));
  CHECK(mentions(bench.call("GET", "SpStatus"), "SETS-FEW"));
  while (const auto command = bench.step().command) {
    bench.agree(*command);
    CHECK_FALSE(bench.step().command);  // until these sets serve again
    bench.activate_sets();
    const map::Map& map = bench.agreed.map();
    uint64_t objects = 0;
    for_each_set(map, map.volumes.begin()->second, [&](uint16_t, uint64_t on) { objects += on; });
    CHECK(objects == 256);
  }
  CHECK(bench.group().set_count == 256);
  CHECK_FALSE(mentions(bench.call("GET", "SpStatus"), "SETS-FEW"));
}

TEST_CASE("the placement after a doubling is foreseen") {
  SplitBench bench;
  SUBCASE("with copies") {}
  SUBCASE("with columns") { bench.agree(map::SetCoding{1, 2}); }
  bench.activate_sets();
  bench.agree(map::WantSets{1, 128});
  const Rearrangement foreseen = placed_after_doubling(bench.agreed.map(), 1);
  CHECK(foreseen.sets.size() == 128);
  CHECK(foreseen.columns.size() == 2 * bench.agreed.map().bands.size());
  // Every set has its source, so nothing comes to a disk that the new placement leaves as it is.
  const auto reports = bench.reports_with(899);
  const Usage usage;
  CHECK(Forecast(bench.agreed.map(), reports, &usage).check_relief(foreseen).ok());
}

TEST_CASE("the last step of a split waits while the new placement would fill a disk") {
  SplitBench bench;
  // Other templates fill disk 10, and a balancing has moved this one away from it.
  map::RetargetSets plan;
  for (const auto& [id, set] : bench.agreed.map().sets) {
    std::vector<DiskId> after = set.target;
    std::ranges::replace(after, DiskId{10}, DiskId{11});
    if (after != set.target) plan.sets.push_back({id, set.target, after});
  }
  bench.agree(plan);
  bench.complete_recoveries();
  const auto fill = [&bench](uint64_t blocks_on_10) {
    bench.member.report_list = bench.reports_with(500);
    bench.member.report_list.front().report.disks.front().blocks_used = blocks_on_10;
  };
  const auto run = [&bench](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      for (const auto& [id, set] : bench.agreed.map().sets)
        bench.stored->usage.sets[id] = 10 * limits::block_bytes;
      bench.api->map_changed();
      bench.world.run_for(std::chrono::seconds(1));
      bench.activate_sets();
    }
  };
  fill(800);
  bench.agree(map::WantSets{1, 128});
  run(30);
  REQUIRE(bench.group().set_count == 112);
  CHECK(bench.sets()["waitsFor"].text_or_empty().starts_with("with the new placement, disk 10 "));
  CHECK(mentions(bench.call("GET", "SpStatus"), "the split waits, with the new placement"));
  bench.create("v", R"("template":"t","size":1073741824)");  // the turn was passed on

  const Rearrangement foreseen = placed_after_doubling(bench.agreed.map(), 1);
  fill(300);
  run(30);
  REQUIRE(bench.group().set_count == 128);
  for (const auto& [id, set] : bench.agreed.map().sets) CHECK(set.target == foreseen.sets.at(id));
}

TEST_CASE("a template on drained disks never stays without disk sets unnoticed") {
  StateBench bench(8);
  bench.agree(map::UpdatePlacementGroup{.name = "gone", .add = {20}});
  bench.agree(map::CareForDisk{.disk = 20, .drain = map::Drain::on});

  // Version 0.1.0 has created such templates.
  map::PutTemplate put = state::test::put_template("old");
  put.row.place_all = "gone";
  bench.agree(put);
  const GroupId group = bench.agreed.map().templates.at("old").group;
  REQUIRE_FALSE(bench.agreed.map().sets.contains({group, 0}));
  bench.agree(map::RaiseFeatureLevel{feature_level_least});
  bench.post("VolumeTemplateUpdate/old", R"({"minCopies":1})");
  for (const char* const request :
       {R"({"name":"a","placeAll":"gone"})", R"({"name":"b","placeAll":"ssd","placeTail":"gone"})"})
    CHECK(mentions(bench.call("POST", "VolumeTemplateCreate", request), "'gone' are drained"));
  bench.agree(map::WantSets{group, 32});
  const auto waits_for = [&] {
    return next_split(bench.agreed.map(), bench.agreed.map().groups.at(group), nullptr).waits_for;
  };
  CHECK(waits_for().ends_with("has no disks"));
  CHECK(mentions(bench.call("GET", "SpStatus"), "has no disks"));

  put.row.name = "new";
  bench.agreed.refused(put, Code::refused, "'gone' are drained");
  bench.agree(map::CareForDisk{.disk = 20, .drain = map::Drain::paused});
  bench.agree(put);
  CHECK(bench.agreed.map().sets.contains({bench.agreed.map().templates.at("new").group, 15}));
  bench.agree(map::CareForDisk{.disk = 20, .drain = map::Drain::off});
  bench.activate_all();
  CHECK(waits_for().empty());
}

TEST_CASE("a split says why it waits") {
  SplitBench bench;
  bench.agree(map::WantSets{1, 128});
  bench.agree(map::SetHealing{.splitting_off = true});
  CHECK(bench.sets()["waitsFor"].text_or_empty() == "splitting is turned off");
  bench.agree(map::SetHealing{.splitting_off = false});
  const map::DiskSet set = bench.agreed.set(0);
  bench.agree(map::SetEvict{set.id, set.epoch, set.acting.back()});
  CHECK(bench.step().waits_for == "disk set 1.0 takes no writes");
  bench.activate_sets();
  CHECK(bench.step().waits_for == "disk set 1.0 is rebuilding a copy");
}

TEST_CASE("a late step of a coded split counts the data of its own sets") {
  SplitBench bench;
  bench.agree(map::WantSets{1, 128});
  for (int step = 0; step < 2; ++step) {
    bench.agree(*bench.step().command);
    bench.activate_sets();
  }
  bench.agree(map::SetCoding{1, 2});
  bench.activate_sets();
  auto reports = bench.reports_with(794);
  reports.front().report.news.coding.groups = {
      {.group = 1, .sets = 96, .blocks_plain = 320, .blocks_coded = 320}};
  CHECK(bench.step(&reports).waits_for.find("more than 80 % full") != std::string::npos);
}

TEST_CASE("coded sets go back to copies for a split only where that fits") {
  SplitBench bench;
  bench.agree(map::SetCoding{1, 2});
  bench.activate_sets();
  bench.agree(map::WantSets{1, 128});
  CHECK(bench.step().needs_reports);
  const auto full = bench.reports_with(795), fitting = bench.reports_with(780);
  CHECK(bench.step(&full).waits_for.find("more than 80 % full") != std::string::npos);
  const auto command = bench.step(&fitting).command;
  REQUIRE(command);
  CHECK(command->count == 2);
  bench.agree(*command);
  CHECK_FALSE(bench.step(&fitting).command);
  CHECK(bench.step(&fitting).waits_for.empty());
  auto with_loss = fitting;
  const map::Disk& disk = bench.agreed.map().disks.begin()->second;
  with_loss.front().service = disk.server;
  with_loss.front().report.news.coding.columns = {{.disk = disk.id, .group = 1, .stripes_lost = 1}};
  CHECK(bench.step(&with_loss).waits_for.find("lost") != std::string::npos);
  bench.agree(map::WantSets{1, 64});
  REQUIRE(bench.step().command);
  CHECK(bench.step().command->count == 0);
}

}  // namespace sp::mgmt::test
