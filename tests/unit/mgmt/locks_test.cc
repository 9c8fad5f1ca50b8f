// Locked recovery points, and the finding about a token that destroys.
#include <fmt/format.h>

#include "api/fields.h"
#include "api/schema.h"
#include "cluster/map/lock.h"
#include "mgmt/service/unlocking.h"
#include "token_bench.h"

namespace sp::mgmt::test {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

// The volume "a" has the policy "p".
struct LockBench : TokenBench {
  explicit LockBench(const std::string& keys = "locked = 5m") {
    agree(map::RaiseFeatureLevel{map::level_of_locks});
    done(first, "POST KV/Create/volumecare");
    REQUIRE(set_policy(keys) == "ok");
    done(first, "POST VolumeCreate", volume("a"));
  }
  std::string set_policy(const std::string& keys) {
    std::string result = outcome(first, "POST KV/Set/volumecare", policies_with(keys));
    settle();
    return result;
  }
  static std::string policies_with(const std::string& keys) {
    return R"({'set':{'config':'[template:*]\npolicy = p\n[policy:p]\nevery = 5m\nlast = 1\n)" +
           keys + "'}}";
  }
  static std::string tags_of_point(int number, const std::string& more = "") {
    return fmt::format(
        "'tags':{{'vc-entity':'cvm:1','vc-slot':'s{0}','vc-time':'{0}','vc-of':'1',"
        "'vc-volume':'a','vc-policy':'p'{1}}}",
        number, more);
  }
  VolumeId take(int number, const std::string& more = "") {
    done(first, "POST VolumeSnapshot/a",
         fmt::format("{{'name':'a{}',{}}}", number, tags_of_point(number, more)));
    return row(fmt::format("a{}", number)).id;
  }
  int64_t locked_for(const std::string& name) {
    return done(first, "GET Snapshot/" + name).elements().at(0)["lockedFor"].integer_or_zero();
  }
  // "SEVERITY TEXT"; empty: there is no such finding.
  std::string harm() {
    const Value status = done(first, "GET SpStatus");
    for (const Value& finding : status["warnings"].elements())
      if (finding["code"].text_or_empty() == "TOKEN-DESTROYS")
        return finding["severity"].text_or_empty() + " " + finding["text"].text_or_empty();
    return "";
  }
  void create_many(const std::string& token, int count) {
    for (int n = 0; n < count; ++n) done(token, "POST VolumeCreate", volume(fmt::format("m{}", n)));
  }
  void delete_many(const std::string& token, int from, int to) {
    for (int n = from; n < to; ++n) done(token, fmt::format("POST VolumeDelete/m{}", n));
  }
};

}  // namespace

TEST_CASE("no call of an administrator harms a locked point, or shortens its lock") {
  LockBench bench;
  const VolumeId id = bench.take(1, ",'sp-lock':'1:1'");
  CHECK(bench.locked_for("a1") == 360);
  bench.done(bench.first, "POST VolumeSnapshot/a", "{'name':'plain','tags':{'sp-lock':'99:99'}}");
  CHECK(bench.locked_for("plain") == 0);
  bench.done(bench.first, "POST VolumeCreate",
             TokenBench::volume("twin", "," + LockBench::tags_of_point(1)));
  const std::string global = global_id(bench.member.row, id);
  const std::string seen = fmt::format("{{'globalId':'{}','name':'a1','snapshot':true,'tags':{}}}",
                                       global, api::encode(bench.row("a1").tags));
  for (const auto& call : std::vector<std::pair<std::string, std::string>>{
           {"SnapshotDelete/a1", ""},
           {"SnapshotDelete/a1", "{'now':true,'onAttached':'detachForce'}"},
           {"SnapshotDeleteById/" + global, ""},
           {"SpPurge", "{'now':true,'volumes':[" + seen + "]}"},
           {"SpSnapshotRedate", "{'targetDeleteDate':9000000000,'seen':" + seen + "}"},
           {"SnapshotUpdate/a1", "{'rename':'other','deleteAfter':1}"},
           {"SnapshotUpdate/a1", "{'tags':{'sp-lock':''}}"},
           {"SnapshotUpdate/a1", "{'tags':{'vc-slot':''}}"},
           {"SnapshotUpdate/a1", "{'tags':{'vc-of':'2'}}"},
           {"SnapshotUpdate/a1", "{'tags':{'sp-from':'rome'}}"},
           {"SnapshotUpdate/a1", "{'tags':{'vmid':'7'}}"},
           {"SnapshotUpdate/plain", "{'tags':{'sp-lock':'99:99'}}"},
           {"SnapshotUpdate/plain", "{" + LockBench::tags_of_point(1) + "}"},
           {"VolumeSnapshot/a", "{" + LockBench::tags_of_point(1) + "}"},
           {"VolumeFreeze/twin", ""},
           {"KV/Set/sp-locks", "{'set':{'minute':'9999'}}"},
           {"KV/Delete/sp-locks", ""},
           {"KV/Create/sp-token-harm", ""}}) {
    CAPTURE(call.first);
    CAPTURE(call.second);
    CHECK(bench.outcome(bench.first, "POST " + call.first, call.second) != "ok");
    CHECK((bench.said.find("is locked for 6m") != std::string::npos ||
           bench.said.find("only the cluster itself") != std::string::npos));
  }
  CHECK(bench.locked_for("a1") == 360);

  bench.done(bench.first, "POST SnapshotUpdate/a1",
             "{'rename':'kept','deleteAfter':0,'tags':{'sp-base.rome':'1','vc-of':'1'}}");
  bench.done(bench.first, "POST SnapshotUpdate/plain", "{" + LockBench::tags_of_point(2) + "}");
  bench.done(bench.first, "POST VolumeCreate", "{'name':'clone','parent':'kept'}");
  bench.done(bench.first, "POST KV/Delete/volumecare");
  bench.done(bench.first, "POST VolumeDelete/a", "{'now':true}");
  bench.world.run_for(minutes(5));
  CHECK(bench.outcome(bench.first, "POST SnapshotDelete/kept") != "ok");
  bench.world.run_for(seconds(65));
  bench.done(bench.first, "POST SnapshotDelete/kept", "{'now':true}");
}

TEST_CASE("a policy that gets a lock locks its young points, and root can end one lock") {
  LockBench bench("");
  bench.member.cluster_time = wire::ClusterTime{1'000'000'000, 1'000'000'000};
  bench.take(1);
  bench.member.cluster_time->now_ms += 3'600'000;
  bench.take(2);
  bench.take(3, ",'sp-fetched':'1'");
  bench.member.cluster_time->now_ms += 600'000;
  REQUIRE(bench.set_policy("locked = 1h") == "ok");
  CHECK(bench.locked_for("a1") == 0);
  CHECK(bench.locked_for("a2") == 51 * 60);
  CHECK(bench.locked_for("a3") == 0);
  REQUIRE(bench.set_policy("locked = 5m") == "ok");
  CHECK(bench.locked_for("a2") == 51 * 60);
  REQUIRE(bench.set_policy("locked = 2h") == "ok");
  CHECK(bench.locked_for("a1") == 51 * 60);
  CHECK(bench.locked_for("a2") == 111 * 60);

  const auto unlock = [&bench](std::vector<std::string> names) {
    auto task = unlock_snapshots(bench.host.host(), bench.member, std::move(names));
    REQUIRE(bench.world.run_until([&task] { return task.is_done(); }, minutes(1)));
    return task.take();
  };
  CHECK_FALSE(unlock({"a2", "absent"}).ok());
  CHECK(*unlock({"a1", "a3"}) == 1);
  bench.world.run_for(seconds(70));
  CHECK(bench.locked_for("a1") == 0);
  CHECK(bench.locked_for("a2") == 110 * 60);
}

TEST_CASE("a date waits for the lock of its snapshot") {
  LockBench bench("locked = 1m");
  bench.done(bench.first, "POST VolumeSnapshot/a",
             "{'name':'undo','deleteAfter':1," + LockBench::tags_of_point(1) + "}");
  bench.done(bench.first, "POST SnapshotUpdate/undo", "{'deleteAfter':9}");
  const auto is_gone = [&bench] { return bench.member.row.find_volume("undo") == nullptr; };
  CHECK_FALSE(bench.world.run_until(is_gone, minutes(1)));
  CHECK(bench.world.run_until(is_gone, seconds(70)));
}

TEST_CASE("policies have no locks before all nodes know them") {
  TokenBench bench;
  bench.done(bench.first, "POST KV/Create/volumecare");
  CHECK(bench.outcome(bench.first, "POST KV/Set/volumecare",
                      LockBench::policies_with("locked = 7d")) != "ok");
  CHECK(bench.said.find("raise-level") != std::string::npos);
  bench.done(bench.first, "POST KV/Set/volumecare", LockBench::policies_with(""));
}

TEST_CASE("a token that ends a policy or a lock is reported") {
  LockBench bench("locked = 1h");
  const std::string cloud = bench.token("cloud", "'role':'volumes'");
  bench.take(1);
  bench.done(cloud, "POST VolumeCreate", TokenBench::volume("new"));
  bench.done(cloud, "POST VolumeUpdate/new", "{'tags':{'vc-policy':'no'}}");
  bench.done(cloud, "POST VolumeUpdate/a", "{'tags':{'vc-policy':'p','colour':'red'}}");
  REQUIRE(bench.set_policy("locked = 2h") == "ok");
  bench.done(cloud, "POST DryRun/VolumeUpdate/a", "{'tags':{'vc-policy':'no'}}");
  CHECK(bench.harm() == "");
  std::string who = "cloud";
  SUBCASE("a tag") { bench.done(cloud, "POST VolumeUpdate/a", "{'tags':{'vc-policy':'no'}}"); }
  SUBCASE("a name") { bench.done(cloud, "POST VolumeUpdate/a", "{'rename':'a.importing'}"); }
  SUBCASE("a shorter lock") { who = "first", bench.set_policy("locked = 1h"); }
  SUBCASE("no policies") { who = "first", bench.done(bench.first, "POST KV/Delete/volumecare"); }
  CHECK(bench.harm().starts_with("warning token '" + who +
                                 "' has ended the policy or the locks of 1 volume, the last one "
                                 "'a' at"));
  CHECK(bench.outcome(bench.first, "POST KV/Delete/sp-token-harm") != "ok");
  bench.done(bench.first, "POST SpAcknowledge", "{'code':'TOKEN-DESTROYS'}");
  CHECK(bench.harm().starts_with("note"));
  const int64_t later_ms = bench.host.host().clock.wall_ms() + int64_t{7} * 86'400'000 + 1000;
  bench.member.cluster_time = wire::ClusterTime{later_ms, later_ms};
  CHECK(bench.harm() == "");
}

TEST_CASE("a token that ends the policy of a restored volume is reported") {
  LockBench bench("locked = 1h");
  bench.done(bench.first, "POST VolumeCreate",
             TokenBench::volume("restored", ",'tags':{'vc-policy':'p','vc-id':'7.b.9'}"));
  bench.done(bench.first, "POST VolumeUpdate/restored", "{'tags':{'vc-policy':'no'}}");
  CHECK(bench.harm().find("the last one 'restored'") != std::string::npos);
}

TEST_CASE("a token that deletes many volumes is reported, unless they are its scratch volumes") {
  LockBench bench("");
  const std::string cloud = bench.token("cloud", "'role':'volumes'");
  bench.create_many(cloud, 12);
  bench.delete_many(cloud, 0, 12);
  CHECK(bench.harm() == "");
  bench.settle();
  SUBCASE("of another token") { bench.create_many(bench.first, 12); }
  SUBCASE("with recovery points") {
    bench.create_many(cloud, 12);
    for (int n = 0; n < 12; ++n) bench.done(bench.first, fmt::format("POST VolumeSnapshot/m{}", n));
  }
  SUBCASE("older than a day") {
    bench.create_many(cloud, 12);
    const int64_t later_ms = bench.host.host().clock.wall_ms() + 86'400'000;
    bench.member.cluster_time = wire::ClusterTime{later_ms, later_ms};
  }
  bench.delete_many(cloud, 0, 9);
  CHECK(bench.harm() == "");
  bench.delete_many(cloud, 9, 10);
  CHECK(
      bench.harm().starts_with("warning token 'cloud' has deleted 10 volumes, the last one 'm9'"));
  bench.done(bench.first, "POST SpAcknowledge", "{'code':'TOKEN-DESTROYS'}");
  bench.delete_many(cloud, 10, 12);
  CHECK(bench.harm().starts_with("warning token 'cloud' has deleted 12 volumes"));
}

}  // namespace sp::mgmt::test
