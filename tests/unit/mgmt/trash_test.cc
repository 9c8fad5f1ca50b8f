// What is deleted can be had back for a while.
#include <doctest/doctest.h>

#include <set>

#include "api/fields.h"
#include "fake_member.h"

namespace sp::mgmt::test {

using namespace std::chrono_literals;

namespace {

struct TrashBench : Bench {
  TrashBench() {
    ApiOptions options{{ServiceKind::mgmt, 1, 1}, "secret-token", 7, stored};
    options.keep_deleted = 1h;
    api = Api::make(host.host(), member, std::move(options));
  }
  std::set<std::string> names(const std::string& call) {
    std::set<std::string> names;
    const Value rows = data("GET", call);
    for (const Value& row : rows.elements()) names.insert(row["name"].text_or_empty());
    return names;
  }
  VolumeId create(const std::string& name) {
    data("POST", "VolumeCreate", R"({"template":"t3","size":4096,"name":")" + name + R"("})");
    return member.named(name);
  }
  std::string global(VolumeId id) const { return "~" + global_id(member.row.cluster.id, id); }
};

using Names = std::set<std::string>;

}  // namespace

TEST_CASE("a deleted volume is only among the deleted ones, its name is free, and it comes back") {
  TrashBench bench;
  const VolumeId beta = bench.member.named("beta");
  bench.data("POST", "VolumeDelete/beta");
  CHECK(bench.names("VolumesList") == Names{"alpha"});
  CHECK(bench.names("VolumesSpace") == Names{"alpha"});
  CHECK_EQ(bench.data("GET", "SpStatus")["volumes"]["all"].integer_or_zero(), 1);
  CHECK_EQ(bench.error("GET", "Volume/beta"), "objectDoesNotExist");
  CHECK_EQ(bench.error("GET", "Volume/" + bench.global(beta)), "objectDoesNotExist");
  CHECK_EQ(bench.error("POST", "VolumeDelete/beta"), "objectDoesNotExist");
  const Value deleted = bench.data("GET", "SpVolumesDeleted");
  REQUIRE_EQ(deleted.elements().size(), 1);
  CHECK_EQ(deleted.elements()[0]["name"].text_or_empty(), "beta");
  CHECK_EQ(deleted.elements()[0]["size"].integer_or_zero(), 4096);
  CHECK_EQ(deleted.elements()[0]["keptUntil"].integer_or_zero() -
               deleted.elements()[0]["deletedTimestamp"].integer_or_zero(),
           3600);
  bench.create("beta");
  CHECK_EQ(bench.error("POST", "SpVolumeUndelete/beta"), "objectExists");
  CHECK_EQ(bench.error("POST", "SpVolumeUndelete/beta", R"({"snapshot":true})"),
           "objectDoesNotExist");
  bench.data("POST", "SpVolumeUndelete/beta", R"({"snapshot":false,"name":"beta.old"})");
  CHECK(bench.names("VolumesList") == Names{"alpha", "beta", "beta.old"});
  CHECK_EQ(bench.member.named("beta.old"), beta);
  const Response again = bench.call("POST", "SpVolumeUndelete/" + bench.global(beta));
  CHECK(again.body.find("it exists, as volume 'beta.old'") != std::string::npos);
  CHECK(bench.names("SpVolumesDeleted").empty());
}

TEST_CASE("of several deleted volumes with one name one has to be named by its id") {
  TrashBench bench;
  const VolumeId first = bench.create("a");
  bench.data("POST", "VolumeDelete/a");
  bench.create("a");
  bench.data("POST", "VolumeDelete/a");
  const Response refused = bench.call("POST", "SpVolumeUndelete/a");
  CHECK_EQ(refused.status, 409);
  CHECK(refused.body.find(bench.global(first)) != std::string::npos);
  bench.data("POST", "SpVolumeUndelete/" + bench.global(first));
  CHECK_EQ(bench.member.named("a"), first);
}

TEST_CASE("what is deleted for good is gone, also out of the trash") {
  TrashBench bench;
  bench.create("a");
  bench.data("POST", "VolumeSnapshot/a", R"({"name":"a@1"})");
  const std::string id = bench.global(bench.member.named("a@1"));
  bench.data("POST", "SnapshotDelete/a@1");
  CHECK(bench.names("SpVolumesDeleted") == Names{"a@1"});
  bench.data("POST", "SnapshotDelete/" + id, R"({"now":true})");
  bench.data("POST", "VolumeDelete/a", R"({"now":true})");
  CHECK(bench.names("SpVolumesDeleted").empty());
}

TEST_CASE("deleted volumes go when their time is over, by the time of the cluster") {
  TrashBench bench;
  const int64_t now_ms = bench.host.host().clock.wall_ms();
  bench.member.cluster_time = wire::ClusterTime{now_ms, now_ms};
  bench.data("POST", "VolumeDelete/beta");
  bench.host.set_wall_offset_ms(30 * 86'400'000ll);
  bench.world.run_for(5s);
  CHECK(bench.names("SpVolumesDeleted") == Names{"beta"});
  bench.member.cluster_time = wire::ClusterTime{0, -1};
  bench.create("a");
  bench.data("POST", "VolumeDelete/a");  // nobody knows when that is
  bench.member.cluster_time = wire::ClusterTime{now_ms + 3'600'000, now_ms + 3'600'000};
  bench.world.run_for(5s);
  CHECK(bench.names("SpVolumesDeleted") == Names{"a"});
}

TEST_CASE("a volume returns from the trash without the gates of plans that are gone") {
  TrashBench bench;
  bench.member.row.buckets["dr"] = {"dr", 1, {{"plan.kept", "sites = a b"}}};
  bench.data("POST", "VolumeUpdate/beta", R"({"tags":{"sp-gate.kept":"1","sp-gate.gone":"1"}})");
  bench.data("POST", "VolumeDelete/beta");
  bench.data("POST", "SpVolumeUndelete/beta");
  const auto& tags = bench.member.row.find_volume("beta")->tags;
  CHECK(tags.contains("sp-gate.kept"));
  CHECK_FALSE(tags.contains("sp-gate.gone"));
}

TEST_CASE("a bound snapshot goes into the trash with its last volume, and out of it") {
  TrashBench bench;
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"golden"})");
  bench.data("POST", "VolumeCreate", R"({"name":"clone","parent":"golden"})");
  bench.data("POST", "SnapshotUpdate/golden", R"({"bind":true})");
  bench.data("POST", "VolumeDelete/beta");
  bench.world.run_for(3s);
  CHECK(bench.names("SnapshotsList") == Names{"golden"});
  bench.data("POST", "VolumeDelete/clone");
  bench.world.run_for(3s);
  CHECK(bench.names("SnapshotsList").empty());
  CHECK(bench.names("SpVolumesDeleted") == Names{"beta", "clone", "golden"});
}

TEST_CASE("when disks fill, the oldest deleted volumes go until there is room") {
  TrashBench bench;
  for (const char* name : {"a", "b", "c"}) {
    const VolumeId id = bench.create(name);
    bench.stored->usage.alone[id] = 12'000 * uint64_t{limits::block_bytes};
    bench.data("POST", std::string("VolumeDelete/") + name);
    bench.world.run_for(1s);
  }
  member::ServiceReport report;
  report.service = {ServiceKind::server, 3, 1};
  report.report.disks = {{.disk = 300, .blocks_total = 1'000'000, .blocks_used = 840'000}};
  bench.member.report_list = {report};
  bench.world.run_for(10s);
  CHECK(bench.names("SpVolumesDeleted") == Names{"a", "b", "c"});
  bench.member.report_list[0].report.disks[0].blocks_used = 860'000;
  bench.world.run_for(4s);
  CHECK(bench.names("SpVolumesDeleted") == Names{"c"});
  bench.member.report_list[0].report.disks[0].blocks_used = 840'000;
  bench.world.run_for(20s);
  CHECK(bench.names("SpVolumesDeleted") == Names{"c"});
}

TEST_CASE("where disks are full already, what is deleted makes room at once") {
  TrashBench bench;
  member::ServiceReport report;
  report.service = {ServiceKind::server, 3, 1};
  report.report.disks = {{.disk = 300, .blocks_total = 1'000'000, .blocks_used = 950'000}};
  bench.member.report_list = {report};
  const VolumeId id = bench.create("a");
  bench.stored->usage.alone[id] = 12'000 * uint64_t{limits::block_bytes};
  bench.data("POST", "VolumeDelete/a");
  bench.world.run_for(5s);
  CHECK(bench.names("SpVolumesDeleted") == Names{});
}

TEST_CASE("the trash still makes room when disks have been full through many deletions") {
  TrashBench bench;
  member::ServiceReport report;
  report.service = {ServiceKind::server, 3, 1};
  report.report.disks = {{.disk = 300, .blocks_total = 1'000'000, .blocks_used = 950'000}};
  bench.member.report_list = {report};
  for (int round = 0; round < 70; ++round) {
    bench.stored->usage.alone[bench.create("a")] = 2 << 20;
    bench.data("POST", "VolumeDelete/a");
    bench.world.run_for(10s);
    REQUIRE(bench.names("SpVolumesDeleted") == Names{});
  }
}

TEST_CASE("a full disk spares the smallest entries, and an early deletion is announced and shown") {
  TrashBench bench;
  member::ServiceReport report;
  report.service = {ServiceKind::server, 3, 1};
  report.report.disks = {{.disk = 300, .blocks_total = 1'000'000, .blocks_used = 870'000}};
  const auto warns = [&] { return bench.data("GET", "SpVolumeOverview/alpha")["disksNearlyFull"]; };
  CHECK(warns().is_null());
  CHECK(bench.data("POST", "VolumeDelete/beta")["note"].is_null());
  bench.member.report_list = {report};
  CHECK(warns().boolean_or_false());
  uint64_t blocks = 400;  // each is below 0.1 % of the disk, but not all three together
  for (const std::string name : {"a", "b", "c"}) {
    bench.stored->usage.alone[bench.create(name)] = ++blocks * limits::block_bytes;
    const Value answer = bench.data("POST", "VolumeDelete/" + name);
    CHECK(answer["note"].text_or_empty().find("permanently") != std::string::npos);
  }
  bench.world.run_for(30s);
  CHECK(bench.names("SpVolumesDeleted") == Names{"a", "b", "beta"});
  CHECK(bench.call("GET", "SpStatus").body.find("to free space: c\"") != std::string::npos);
  const int64_t later_ms = bench.host.host().clock.wall_ms() + 86'400'000;
  bench.member.cluster_time = wire::ClusterTime{later_ms, later_ms};
  bench.world.run_for(5s);
  CHECK(bench.call("GET", "SpStatus").body.find("TRASH-EMPTIED") == std::string::npos);
}

TEST_CASE("a repeated permanent deletion does not take the namesake in the trash") {
  TrashBench bench;
  for (const bool is_snapshot : {false, true}) {
    const auto create = [&] {
      if (!is_snapshot) return bench.global(bench.create("a"));
      bench.data("POST", "VolumeSnapshot/beta", R"({"name":"a"})");
      return bench.global(bench.member.named("a"));
    };
    const std::string call = is_snapshot ? "SnapshotDelete/a" : "VolumeDelete/a";
    const std::string old = create();
    bench.data("POST", call);
    create();
    bench.data("POST", call, R"({"now":true})");
    CHECK_EQ(bench.error("POST", call, R"({"now":true})"), "objectDoesNotExist");
    CHECK(bench.names("SpVolumesDeleted") == Names{"a"});
    bench.data("POST", (is_snapshot ? "SnapshotDelete/" : "VolumeDelete/") + old,
               R"({"now":true})");
    CHECK(bench.names("SpVolumesDeleted").empty());
  }
}

}  // namespace sp::mgmt::test
