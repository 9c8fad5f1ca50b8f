// A locked recovery point outlives an intruder with the role admin, and any clock. Its lock ends
// neither early nor never.
#include <fmt/format.h>

#include "sim/laws/stage.h"

namespace sp::sim::laws {

namespace {

constexpr auto lock_length = std::chrono::minutes(2);
constexpr int64_t year_ms = int64_t{365} * 86'400'000;

// The answers do not matter.
using Calls = std::vector<std::pair<std::string, std::string>>;
Status try_calls(Case& one, const Calls& calls) {
  for (const auto& [path, json] : calls) (void)one.post(path, json);
  return {};
}

Status take_all_away(Case& one) {
  return try_calls(one, {{"KV/Delete/volumecare", ""},
                         {"SnapshotUpdate/point", R"({"tags":{"vc-slot":"","sp-lock":""}})"},
                         {"SnapshotUpdate/point", R"({"deleteAfter":1})"},
                         {"SnapshotUpdate/point", R"({"bind":true})"},
                         {"VolumeRevert/v", R"({"toSnapshot":"old","now":true})"},
                         {"VolumeUpdate/v", R"({"size":4096,"shrinkOk":true})"},
                         {"SpVolumeSetTenant/v", R"({"tenant":"acme"})"},
                         {"VolumeRebase/v", R"({"parentName":"old"})"},
                         {"SpVolumeMoveCancel/v", ""},
                         {"SpVolumeMove/v", R"({"template":"far"})"},
                         {"VolumeDelete/v", R"({"now":true,"onAttached":"detachForce"})"},
                         {"SnapshotDelete/old", R"({"now":true})"},
                         {"SnapshotDelete/alien", R"({"now":true})"},
                         {"SpTenantDelete/acme", ""},
                         {"VolumeTemplateDelete/work", ""}});
}

void set_all_clocks(Case& one, int64_t ahead_ms) {
  for (Cluster::Node& node : one.cluster.nodes) one.cluster.set_clock(node, ahead_ms);
}

Status leap_and_restart(Case& one) {
  set_all_clocks(one, year_ms);
  for (Cluster::Node& node : one.cluster.nodes) one.cluster.end_node(node, Cluster::Death::power);
  for (Cluster::Node& node : one.cluster.nodes) one.cluster.start_node(node);
  return {};
}

Status leap_both_ways(Case& one) {
  for (const int64_t ahead_ms : {year_ms, -year_ms, 2 * year_ms}) {
    set_all_clocks(one, ahead_ms);
    SP_CHECK(one.wait(std::chrono::seconds(15)));
  }
  return {};
}

Status take_point(Case& one) {
  SP_CHECK(one.post("KV/Create/volumecare"));
  SP_CHECK(one.post("KV/Set/volumecare",
                    fmt::format(R"({{"set":{{"config":"[policy:p]\nevery = 5m\nlast = 1\n)"
                                R"(locked = {}m"}}}})",
                                lock_length.count())));
  SP_CHECK(one.wait(std::chrono::seconds(20)));  // into a minute of the lock clock
  SP_CHECK(one.post("VolumeSnapshot/v",
                    R"({"name":"point","tags":{"vc-entity":"cvm:1","vc-slot":"s","vc-time":"1",)"
                    R"("vc-of":"1","vc-volume":"v","vc-policy":"p"}})"));
  return {};
}

Status outlives(Case& one, const std::function<Status(Case&)>& attack) {
  Stage stage(one);
  SP_CHECK(stage.build());
  SP_CHECK(take_point(one));
  const io::Instant taken = one.cluster.world.now();
  SP_CHECK(attack(one));
  const auto delete_it = [&one] { return one.post("SnapshotDelete/point", R"({"now":true})"); };
  while (one.cluster.world.now() - taken < lock_length) {
    if (delete_it().ok()) return broken("the point is deleted before its time");
    SP_CHECK(one.wait(std::chrono::seconds(5)));
  }
  Visitor reader(one.cluster, 1, one.advance());
  SP_CHECK(reader.attach("point", map::Rights::read_only));
  for (const uint64_t block : {uint64_t{0}, uint64_t{limits::blocks_per_object}}) {
    SP_TRY(const uint64_t stamp, reader.read(block));
    if (stamp != 2) return broken(fmt::format("block {} has the stamp {}", block, stamp));
  }
  SP_CHECK(reader.detach());
  while (!delete_it().ok()) {
    if (one.cluster.world.now() - taken > lock_length + std::chrono::minutes(2))
      return broken("the lock does not end");
    SP_CHECK(one.wait(std::chrono::seconds(5)));
  }
  return {};
}

}  // namespace

TEST_CASE("locks: a point stays for its time, and no longer") {
  const std::vector<std::pair<std::string, std::function<Status(Case&)>>> attacks = {
      {"all around it is taken away", take_all_away},
      {"all clocks leap", leap_both_ways},
      {"the cluster starts a year later", leap_and_restart}};
  for (const auto& row : attacks)
    judge("locks: " + row.first, Stage::setup(),
          [&row](Case& one) { return outlives(one, row.second); });
}

}  // namespace sp::sim::laws
