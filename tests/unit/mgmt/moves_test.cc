// Calls about where volumes are, and about limits of all volumes of a template.
#include "backup/volumecare/point.h"
#include "checks.h"
#include "mgmt/requests/core.h"
#include "mgmt/system/move_progress.h"

using namespace sp;
using namespace sp::mgmt;
using namespace sp::mgmt::test;

TEST_CASE("a volume moves to a template by either call, and what it waits for is told") {
  Bench bench;
  const VolumeId alpha = bench.member.named("alpha");
  map::Template other = bench.member.row.templates.begin()->second;
  other.name = "other";
  other.copies = 2;
  bench.member.row.templates["other"] = other;
  SUBCASE("SpVolumeMove") {
    bench.data("POST", "SpVolumeMove/alpha", R"({"template":"other","bw":1048576})");
    CHECK(last_command<map::MoveVolume>(bench).pace.bytes_per_second == 1 << 20);
  }
  SUBCASE("VolumeUpdate") {
    bench.data("POST", "VolumeUpdate/alpha", R"({"template":"other"})");
    CHECK(last_command<map::MoveVolume>(bench).pace == map::Limits{});
  }
  CHECK(last_command<map::MoveVolume>(bench).template_name == "other");
  const auto moving = [&] { return bench.data("GET", "SpVolumesMoving").elements(); };
  REQUIRE(moving().size() == 1);
  CHECK(moving()[0]["volume"].text_or_empty() == "alpha");
  CHECK(moving()[0]["templateName"].text_or_empty() == "other");
  CHECK(moving()[0]["phase"].text_or_empty() == "copying");
  CHECK(moving()[0]["waitsFor"].text_or_empty().empty());
  auto& moves = bench.api->core().shared<MoveProgress>().moves;
  moves[alpha].waits_for = "the moon";
  CHECK(moving()[0]["waitsFor"].text_or_empty() == "the moon");
  moves.erase(alpha);
  CHECK(moving()[0]["waitsFor"].text_or_empty().empty());
  bench.data("POST", "SpVolumeMoveCancel/alpha");
  CHECK(moving().empty());
}

TEST_CASE("a repeated move changes nothing") {
  Bench bench;
  map::Template other = bench.member.row.templates.at("t3");
  other.name = "other";
  bench.member.row.templates["other"] = other;
  size_t before = bench.member.commands.size();
  const auto changes = [&bench](const char* json) {
    return bench.data("POST", "SpVolumeMove/alpha", json)["changed"].boolean_or_false();
  };
  CHECK_FALSE(changes(R"({"template":"t3"})"));
  CHECK(bench.member.commands.size() == before);
  CHECK(changes(R"({"template":"other"})"));
  REQUIRE(bench.member.row.moves.size() == 1);
  before = bench.member.commands.size();
  CHECK_FALSE(changes(R"({"template":"other"})"));
  CHECK(bench.member.commands.size() == before);
  for (const char* json : {R"({"template":"t3"})", R"({"template":"other","iops":5})"})
    CHECK(bench.call("POST", "SpVolumeMove/alpha", json).status != 200);
}

TEST_CASE("a clone gets the limits of its template") {
  Bench bench;
  auto& templates = bench.member.row.templates;
  templates["other"] = templates.at("t3");
  templates["other"].name = "other";
  bench.data("POST", "VolumeUpdate/alpha", R"({"iops":7})");
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"snap"})");
  const auto iops_of_clone = [&bench](const std::string& more) {
    const std::string name = "c" + std::to_string(bench.member.commands.size());
    bench.data("POST", "VolumeCreate", R"({"parent":"snap","name":")" + name + '"' + more + "}");
    return bench.member.row.find_volume(name)->limits.iops;
  };
  CHECK(iops_of_clone("") == 7);
  CHECK(iops_of_clone(R"(,"template":"other")") == 0);
  templates["t3"].limits.iops = 100;
  templates["other"].limits.iops = 200;
  CHECK(iops_of_clone("") == 100);
  CHECK(iops_of_clone(R"(,"template":"other")") == 200);
  CHECK(iops_of_clone(R"(,"iops":300)") == 300);
  CHECK(iops_of_clone(R"(,"tags":{")" + std::string(care::tag::id) + R"(":"a.b.c"})") == 7);
}

TEST_CASE("a volume is rebased onto a snapshot, or on nothing") {
  Bench bench;
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"snap"})");
  bench.data("POST", "VolumeRebase/alpha", R"({"parentName":"snap"})");
  CHECK(last_command<map::MoveVolume>(bench).parent == bench.member.named("snap"));
  bench.data("POST", "SpVolumeMoveCancel/alpha");
  bench.data("POST", "VolumeRebase/alpha");
  CHECK(last_command<map::MoveVolume>(bench).parent == 0);
  const size_t before = bench.member.commands.size();
  bench.data("POST", "VolumeRebase/alpha");  // a repetition proposes nothing
  CHECK(bench.error("POST", "VolumeRebase/alpha", R"({"parentName":"none"})") ==
        "objectDoesNotExist");
  CHECK(bench.error("POST", "SpVolumeMove/alpha", R"({"template":"none"})") ==
        "objectDoesNotExist");
  CHECK(bench.error("POST", "SpVolumeMove/none", R"({"template":"other"})") ==
        "objectDoesNotExist");
  CHECK(bench.member.commands.size() == before);
}

TEST_CASE("limits of a template are for its volumes when that is asked for") {
  Bench bench;
  const std::string call = "VolumeTemplateUpdate/" + bench.member.row.templates.begin()->first;
  bench.data("POST", call, R"({"iops":400})");
  CHECK(last_command<map::ChangeTemplate>(bench).row.limits.iops == 400);
  bench.data("POST", call, R"({"iops":500,"propagate":true})");
  CHECK(bench.member.row.templates.begin()->second.limits.iops == 500);
  CHECK(last_command<map::LimitVolumes>(bench).template_name ==
        bench.member.row.templates.begin()->first);
  bench.data("POST", call, R"({"propagate":true})");
  CHECK(last_command<map::ChangeTemplate>(bench).row.limits.iops == 500);
}

TEST_CASE("a new volume may begin without the limits of what it is made of") {
  Bench bench;
  const std::string used = bench.member.row.templates.begin()->first;
  bench.member.row.templates[used].limits = {.iops = 7, .bytes_per_second = 8, .per_gib = true};
  bench.data("POST", "VolumeCreate",
             R"({"name":"free","size":4096,"iops":"-","template":")" + used + R"("})");
  CHECK(last_command<map::CreateVolume>(bench).limits.iops == 0);
  CHECK(last_command<map::CreateVolume>(bench).limits.bytes_per_second == 8);
  bench.member.row.volumes.at(bench.member.named("alpha")).limits = {.guaranteed_iops = 9};
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"snap"})");
  bench.data("POST", "VolumeCreate", R"({"name":"c","parent":"snap","guaranteedIops":0})");
  CHECK(last_command<map::CloneVolume>(bench).limits.guaranteed_iops == 0);
  for (const char* json : {R"({"guaranteedIops":4000000000})", R"({"bw":4611686018427387904})",
                           R"({"limitType":"x"})"})
    CHECK(bench.error("POST", "VolumeUpdate/alpha", json) == "invalidParam");
}

TEST_CASE("a limit below the guarantee is refused, whichever comes first") {
  Bench bench;
  const auto contradicts = [&bench](const char* path, const char* json) {
    return mentions(bench.call("POST", path, json), "contradicts the guarantee of at least 500");
  };
  for (const char* path : {"VolumeUpdate/alpha", "VolumeTemplateUpdate/t3"}) {
    CHECK(contradicts(path, R"({"iops":499,"guaranteedIops":500})"));
    bench.data("POST", path, R"({"iops":500,"guaranteedIops":500})");
  }
  CHECK(contradicts("VolumeCreate",
                    R"({"name":"a","size":4096,"template":"t3","iops":9,"guaranteedIops":500})"));
  map::Limits& limits = bench.member.row.volumes.at(bench.member.named("alpha")).limits;
  limits = {.guaranteed_iops = 500};
  CHECK(contradicts("VolumeUpdate/alpha", R"({"iops":100})"));
  limits = {.iops = 100};
  CHECK(contradicts("VolumeUpdate/alpha", R"({"guaranteedIops":500})"));
  bench.data("POST", "VolumeUpdate/alpha", R"({"iops":"-","guaranteedIops":500})");
}

// Going back to an earlier snapshot, or moving to other disks, left the newer ones with nothing on
// them, and took them away.
TEST_CASE("a bound snapshot stays as long as the volume that it was taken of") {
  Bench bench;
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"snap","bind":true})");
  const VolumeId snapshot = bench.member.named("snap");
  map::Map& row = bench.member.row;
  row.layers.at(map::layer_of(row, snapshot)).children = 0;
  bench.world.run_for(std::chrono::seconds(5));
  CHECK(bench.member.named("snap") == snapshot);
  row.volumes.erase(bench.member.named("alpha"));
  bench.world.run_for(std::chrono::seconds(5));
  CHECK(bench.member.named("snap") == 0);
}
