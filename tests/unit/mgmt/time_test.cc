// What goes by the time of the cluster, and what sp-status says of clocks, copied hosts and drives
// that were moved.
#include <doctest/doctest.h>

#include "fake_member.h"

using namespace sp;
using namespace sp::mgmt::test;
using namespace std::chrono_literals;

namespace {

std::string warnings(Bench& bench) {
  const api::Value status = bench.data("GET", "SpStatus");
  std::string text;
  for (const api::Value& warning : status["warnings"].elements())
    text += warning["text"].text_or_empty() + "\n";
  return text;
}

}  // namespace

TEST_CASE("a snapshot goes by the time of the cluster, not by the clock of the service's host") {
  Bench bench;
  const int64_t now_ms = bench.host.host().clock.wall_ms();
  bench.host.set_wall_offset_ms(30 * 86'400'000ll);
  bench.member.cluster_time = wire::ClusterTime{now_ms, now_ms};
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"week","deleteAfter":604800})");
  const VolumeId id = bench.member.named("week");
  REQUIRE(id != 0);
  CHECK(bench.member.row.lineages.at(id).delete_at_s == (now_ms + 999) / 1000 + 604800);
  bench.world.run_for(5s);
  CHECK(bench.member.named("week") != 0);
  bench.member.cluster_time = wire::ClusterTime{0, now_ms + 604'900'000};  // most clocks have leapt
  bench.world.run_for(5s);
  CHECK(bench.member.named("week") != 0);
  bench.member.cluster_time->due_ms = now_ms + 604'900'000;
  bench.world.run_for(5s);
  CHECK(bench.member.named("week") == 0);
}

TEST_CASE("until a new leader tells the time, a date is not made before the last agreed time") {
  Bench bench;
  const int64_t now_ms = bench.host.host().clock.wall_ms();
  bench.host.set_wall_offset_ms(-30 * 86'400'000ll);
  bench.member.cluster_time = wire::ClusterTime{0, 0};
  bench.member.row.clocks[1] = {1, now_ms};
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"day","deleteAfter":86400})");
  const VolumeId id = bench.member.named("day");
  CHECK(bench.member.row.lineages.at(id).delete_at_s == (now_ms + 999) / 1000 + 86400);
}

TEST_CASE("no snapshot gets a time to live while nobody knows what time it is") {
  Bench bench;
  bench.member.cluster_time = wire::ClusterTime{0, -1};
  CHECK(bench.error("POST", "VolumeSnapshot/beta", R"({"name":"a","deleteAfter":60})") ==
        "invalidParam");
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"b"})");
  CHECK(warnings(bench).find("no snapshot gets a time to live") != std::string::npos);
}

TEST_CASE("status names clocks that differ, and both addresses of a copied host") {
  Bench bench;
  member::ServiceReport report;
  report.service = {ServiceKind::beacon, 2, 1};
  report.node.clock_ahead_ms = 900;
  bench.member.report_list = {report};
  CHECK(warnings(bench).find("clock") == std::string::npos);
  report.node.clock_ahead_ms = -7200'000;
  report.node.doubles = {{{ServiceKind::client, 1, 1}, "10.0.0.1:5000", "10.0.0.9:6000"}};
  bench.member.report_list = {report, report};
  const std::string text = warnings(bench);
  CHECK_MESSAGE(text.find("the clock of node 2 (node2) is 2 h") != std::string::npos, text);
  CHECK(text.find("behind the cluster's time") != std::string::npos);
  const size_t at = text.find("client on node 1 runs at 10.0.0.1:5000 and at 10.0.0.9:6000");
  REQUIRE(at != std::string::npos);
  CHECK(text.find("10.0.0.9:6000", at + 70) == std::string::npos);  // said once
}

TEST_CASE("status tells of copies that a moved drive has brought together, until they part") {
  Bench bench;
  for (auto& [id, node] : bench.member.row.nodes) node.fault_set.clear();
  CHECK(warnings(bench).find("two copies") == std::string::npos);
  bench.member.row.disks.at(300).server.node = 2;
  CHECK(warnings(bench).find("4 disk sets have two copies in one node") != std::string::npos);
  bench.member.row.disks.at(301).server.node = 2;  // no other node can take a copy
  CHECK(warnings(bench).find("on disks 200, 201, 300") != std::string::npos);
  for (const DiskId disk : {300, 301}) bench.member.row.disks.at(disk).server.node = 3;
  bench.member.row.sets.begin()->second.acting.push_back(301);  // a copy moves within its node
  CHECK(warnings(bench).find("two copies") == std::string::npos);
}
