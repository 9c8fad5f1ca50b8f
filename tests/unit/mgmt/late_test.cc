// What a program has decided is agreed late, after a user's change.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include "api/errors.h"
#include "api/fields.h"
#include "backup/volumecare/run.h"
#include "fake_member.h"

namespace sp::mgmt::test {

using namespace std::chrono_literals;

namespace {

struct LateBench : Bench {
  LateBench() { replace_service(); }
  // The new one knows nothing of what the old one has proposed.
  void replace_service() {
    ApiOptions options{{ServiceKind::mgmt, 1, 1}, "secret-token", 7, stored};
    options.keep_deleted = 1h;
    api = Api::make(host.host(), member, std::move(options));
  }
  // The next command is on its way, until agree().
  void await_proposal() {
    member.hold_commands = true;
    const size_t before = member.commands.size();
    REQUIRE(world.run_until([&] { return member.commands.size() > before; }, 2h));
    member.hold_commands = false;
  }
  void agree() {
    member.release();
    settle();
  }
  std::string id_of(const std::string& name) const {
    return global_id(member.row.cluster.id, member.named(name));
  }
};

std::string members_with(const std::string& id, const std::string& state = "active") {
  return fmt::format(R"([{{"clusterId":"own","own":true,"state":"active"}},)"
                     R"({{"clusterId":"{}","own":false,"state":"{}"}}])",
                     id, state);
}

// Runs of VolumeCare, by a clock of their own.
struct CaringBench : LateBench, sp::api::AsyncClient, keeper::Process {
  using LateBench::call;
  CaringBench() {
    data("POST", "KV/Create/volumecare");
    keep_last(1);
    for (const char* name : {"a", "b"})
      data("POST", "VolumeCreate",
           fmt::format(R"({{"name":"{}","template":"t3","size":4096,)"
                       R"("tags":{{"cvm":"1","vc-policy":"p"}}}})",
                       name));
    run();
    for (const auto& [id, row] : member.row.volumes)
      if (map::is_snapshot(member.row, id)) first_point.push_back(id);
    REQUIRE_EQ(first_point.size(), 2);
  }
  void keep_last(int count) {
    data("POST", "KV/Set/volumecare",
         fmt::format(R"({{"set":{{"config":"[policy:p]\nevery = 1h\nlast = {}\n"}}}})", count));
  }
  // `meanwhile`: between its look and its deletion.
  keeper::Report run(std::function<void()> meanwhile = nullptr) {
    ahead_ms += 3'600'000;
    Task<keeper::Report> running = keeper::run_policies(*this, *this, {});
    while (running.is_pending()) {
      REQUIRE(world.run_until([&] { return running.is_done() || asked; }, 1min));
      if (!asked) continue;
      const auto [request, done] = *std::exchange(asked, std::nullopt);
      if (meanwhile && request.path == "SpPurge") std::exchange(meanwhile, nullptr)();
      if (refuses_tags && request.path.starts_with("SnapshotUpdate/")) {
        done(Error(Code::no_space, "full"));
        continue;
      }
      if (other_members && request.path.starts_with("MultiCluster/")) {
        done(other_members(request.path));
        continue;
      }
      if (request.path == "SpVolumesMoving") {
        done(parse_json(moving));
        continue;
      }
      Response answer = call(request.is_post ? "POST" : "GET", request.path, request.json);
      if (other_members && request.path == "SpStatus")
        answer.body.insert(answer.body.find(R"("cluster":)"),
                           R"("system":{"members":)" + members + "},");
      if (request.path == damaged_call)
        answer.body.insert(answer.body.rfind(lost_member + "\":"), "x");
      const Value body = parse_json(answer.body).value();
      if (answer.status == 200)
        done(body["data"]);
      else
        done(Error(error_kind(body["error"]["name"].text_or_empty())->code, answer.body));
    }
    keeper::Report report = running.take();
    if (damaged_call.empty()) CHECK_EQ(report.ended_by ? report.ended_by->message() : "", "");
    if (!refuses_tags) CHECK_EQ(report.problems.empty() ? "" : report.problems[0].text, "");
    return report;
  }
  size_t left_of_first() const {
    return member.row.volumes.count(first_point[0]) + member.row.volumes.count(first_point[1]);
  }

  using Answered = Resolver<Result<Value>>;
  Task<Result<Value>> send(sp::api::EncodedCall request) override {
    return Task<Result<Value>>::from_callback([&](auto done) { asked.emplace(request, done); });
  }
  Task<> pause(io::Duration length) override {
    return Task<>::from_callback([&](auto wake) { world.at(length, wake); });
  }
  std::string self() const override { return "test"; }
  bool has_ended(const std::string&) const override { return false; }
  io::Instant now() const override { return world.now(); }
  int64_t wall_ms() const override { return 1'800'000'000'000 + ahead_ms; }

  int64_t ahead_ms = 0;
  bool refuses_tags = false;
  std::string damaged_call, lost_member;  // that its answer lacks
  std::optional<std::pair<sp::api::EncodedCall, Answered>> asked;
  std::vector<VolumeId> first_point;
  // Makes the cluster look like a member of a system, and answers for that system.
  std::function<Result<Value>(const std::string& path)> other_members;
  std::string members = members_with("b");
  std::string moving = "[]";
};

// Volume a is in member b, under a new id. Its recovery points have stayed.
struct MovedBench : CaringBench {
  MovedBench() {
    keep_last(3);
    const Value before = data("GET", "Volume/a").elements().at(0);
    row = fmt::format(R"([{{"globalId":"b.b.x","clusterId":"b","creationTimestamp":1,)"
                      R"("visibleVolumeId":1,"name":"a","templateName":"t3","size":4096,)"
                      R"("tags":{{"vc-id":"{}","vc-born":"{}"}}}}])",
                      before["globalId"].text_or_empty(),
                      before["creationTimestamp"].integer_or_zero());
    data("POST", "VolumeDelete/a");
    other_members = [this](const std::string& path) -> Result<Value> {
      if (meanwhile) std::exchange(meanwhile, nullptr)();
      if (names.contains(path.substr(path.rfind('/') + 1))) return parse_json(row);
      return Error(Code::not_found, "no such volume");
    };
    run();
  }
  void leave() {
    members = "[]";
    names.clear();
  }
  bool counts_as_deleted() {
    if (call("GET", "Volume/b").status == 200) data("POST", "VolumeDelete/b");
    run();
    return std::ranges::any_of(member.row.volumes, [](const auto& volume) {
      // This bench keeps a removed tag, with an empty value.
      const auto gone = volume.second.tags.find(care::tag::gone);
      return gone != volume.second.tags.end() && !gone->second.empty();
    });
  }

  std::string row;
  std::set<std::string> names{"a", "~b.b.x"};  // that member b knows
  std::function<void()> meanwhile;             // before the next answer
};

}  // namespace

TEST_CASE("late: a snapshot whose date was moved or removed outlives its expiry") {
  for (const char* change : {R"({"deleteAfter":86400})", R"({"deleteAfter":0})"}) {
    LateBench bench;
    bench.data("POST", "VolumeSnapshot/beta", R"({"name":"s","deleteAfter":2})");
    bench.await_proposal();
    bench.replace_service();
    bench.data("POST", "SnapshotUpdate/s", change);
    bench.agree();
    bench.world.run_for(5s);
    CHECK_NE(bench.member.named("s"), 0);
  }
}

TEST_CASE("late: a bound snapshot stays when its last volume was had back") {
  LateBench bench;
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"golden"})");
  bench.data("POST", "SnapshotUpdate/golden", R"({"bind":true})");
  bench.data("POST", "VolumeDelete/beta");
  bench.await_proposal();
  bench.data("POST", "SpVolumeUndelete/beta");
  bench.agree();
  CHECK_NE(bench.member.named("golden"), 0);
}

TEST_CASE("late: a deletion out of the trash spares what was had back") {
  for (const bool by_request : {false, true}) {
    LateBench bench;
    const std::string id = "~" + global_id(bench.member.row, bench.member.named("beta"));
    bench.data("POST", "VolumeDelete/beta");
    bench.member.hold_commands = true;
    if (by_request) bench.start("POST", "VolumeDelete/" + id, R"({"now":true})");
    bench.world.run_for(by_request ? 1s : 3605s);
    bench.member.hold_commands = false;
    bench.data("POST", "SpVolumeUndelete/beta", R"({"name":"saved"})");
    bench.agree();
    CHECK_NE(bench.member.named("saved"), 0);
  }
}

TEST_CASE("late: an addition to the size never makes a volume smaller") {
  LateBench bench;
  bench.member.hold_commands = true;
  bench.start("POST", "VolumeUpdate/beta", R"({"sizeAdd":4096,"shrinkOk":true})");
  bench.settle();
  uint64_t& size_bytes = bench.member.row.volumes.at(bench.member.named("beta")).size_bytes;
  size_bytes = 1u << 20;
  bench.agree();
  CHECK_EQ(size_bytes, 1u << 20);
}

TEST_CASE("late: retention spares all of a point that was pinned after it had looked") {
  CaringBench bench;
  const std::string update =
      "SnapshotUpdate/~" + global_id(bench.member.row.cluster.id, bench.first_point[0]);
  const auto pin = [&] { bench.data("POST", update, R"({"tags":{"sp-base.dr.p":"1"}})"); };
  CHECK(bench.run(pin).deleted.empty());
  CHECK_EQ(bench.left_of_first(), 2);
  bench.member.row.volumes.at(bench.first_point[0]).tags.erase("sp-base.dr.p");
  CHECK_EQ(bench.run().deleted.size(), 2);
  CHECK(std::ranges::none_of(bench.first_point, [&](VolumeId id) {
    return bench.member.row.volumes.contains(id) && !map::is_in_trash(bench.member.row, id);
  }));
}

TEST_CASE("late: the last point of an old name stays until an older one is known as a leftover") {
  CaringBench bench;
  bench.keep_last(2);
  bench.run();
  bench.keep_last(1);
  for (const std::string name : {"a", "b"})
    bench.data("POST", "VolumeUpdate/" + name, R"({"tags":{"cvm":"2"}})");
  const auto hold_first = [&] {
    for (const VolumeId id : bench.first_point)
      bench.data("POST", "SnapshotUpdate/~" + global_id(bench.member.row.cluster.id, id),
                 R"({"tags":{"sp-hold":"1"}})");
  };
  SUBCASE("the older one is held after retention has looked") {
    CHECK(bench.run(hold_first).deleted.empty());
  }
  SUBCASE("the older one cannot be tagged") {
    hold_first();
    bench.refuses_tags = true;
    const keeper::Report report = bench.run();
    CHECK(report.deleted.empty());
    CHECK_EQ(report.problems.size(), 1);
    bench.refuses_tags = false;
  }
  CHECK_EQ(std::ranges::count(bench.run().deleted, "cvm=1", &keeper::Report::Action::entity), 1);
  CHECK(std::ranges::any_of(bench.first_point, [&](VolumeId id) {
    return bench.member.row.volumes.at(id).tags.contains(care::tag::leftover);
  }));
}

TEST_CASE("late: retention deletes nothing by a policy that was replaced after it had looked") {
  CaringBench bench;
  CHECK(bench.run([&] { bench.keep_last(5); }).deleted.empty());
  CHECK_EQ(bench.left_of_first(), 2);
}

TEST_CASE("late: what a request has seen is held to the map again when it is agreed") {
  for (const std::string call : {"SpPurge", "SpSnapshotRedate"}) {
    LateBench bench;
    bench.data("POST", "VolumeSnapshot/beta", R"({"name":"s"})");
    const std::string seen =
        fmt::format(R"({{"globalId":"{}","name":"s","snapshot":true}})", bench.id_of("s"));
    bench.member.hold_commands = true;
    const auto answer =
        bench.start("POST", call,
                    call == "SpPurge" ? R"({"volumes":[)" + seen + "]}"
                                      : R"({"targetDeleteDate":9000000000,"seen":)" + seen + "}");
    bench.settle();
    const VolumeId id = bench.member.named("s");
    bench.member.row.volumes.at(id).tags["sp-hold"] = "audit";
    bench.agree();
    REQUIRE(answer->has_value());
    CHECK_NE((*answer)->body.find("versionMismatch"), std::string::npos);
    CHECK_EQ(bench.member.named("s"), id);
    CHECK_EQ(bench.member.row.lineages.at(id).delete_at_s, 0);
  }
}

TEST_CASE("late: requests that do not say what was seen are refused") {
  LateBench bench;
  const std::string beta = fmt::format(R"({{"globalId":"{}","name":"beta"}})", bench.id_of("beta"));
  for (const std::string& json : std::vector<std::string>{
           "{}", R"({"volumes":[]})", R"({"volumes":["beta"]})", R"({"volumes":[{"name":"beta"}]})",
           R"({"volumes":[)" + beta + "," + beta + "]}",
           R"({"volumes":[)" + beta + R"(],"buckets":[1]})",
           R"({"volumes":[)" + beta + R"(],"buckets":{"b":"x"}})"})
    CHECK_EQ(bench.error("POST", "SpPurge", json), "invalidParam");
  CHECK_EQ(bench.error("POST", "SpSnapshotRedate", R"({"targetDeleteDate":0,"seen":)" + beta + "}"),
           "invalidParam");
  CHECK(bench.member.commands.empty());
  const VolumeId id = bench.member.named("beta");
  bench.data("POST", "SpPurge", R"({"volumes":[)" + beta + "]}");
  CHECK(map::is_in_trash(bench.member.row, id));
}

TEST_CASE("a machine counts as deleted only when no member of the system has a volume of it") {
  CaringBench bench;
  bench.keep_last(3);
  const Value first_a = bench.data("GET", "Volume/a");
  bench.members = members_with(first_a.elements().at(0)["clusterId"].text_or_empty());
  bench.data("POST", "VolumeDelete/a");
  bench.data("POST", "VolumeCreate",
             R"({"name":"a","template":"t3","size":4096,"tags":{"cvm":"1","vc-policy":"p"}})");
  bench.run();
  bench.data("POST", "VolumeDelete/a");
  bench.data("POST", "VolumeDelete/b");
  const auto is_marked_when_a_is = [&bench](const Result<Value>& found) {
    bench.other_members = [found](const std::string& path) -> Result<Value> {
      if (path == "MultiCluster/Volume/a") return found;
      return Error(Code::not_found, "no such volume");
    };
    bench.run();
    return std::ranges::any_of(bench.member.row.volumes, [](const auto& row) {
      return row.second.tags.contains(care::tag::gone);
    });
  };
  CHECK_FALSE(is_marked_when_a_is(Error(Code::unreachable, "a member does not answer")));
  CHECK_FALSE(is_marked_when_a_is(first_a));  // a newer volume has had its name
  CHECK(is_marked_when_a_is(Error(Code::not_found, "no such volume")));
}

TEST_CASE("a restored volume that is renamed in another member does not count as deleted") {
  MovedBench bench;
  bench.names.erase("a");
  CHECK_FALSE(bench.counts_as_deleted());
  bench.names.clear();
  CHECK(bench.counts_as_deleted());
}

TEST_CASE("the volumes of a member that has left do not count as deleted") {
  MovedBench bench;
  SUBCASE("between two runs") { bench.leave(); }
  for (const std::string state : {"joining", "leaving", "forgotten"}) {
    SUBCASE(state.c_str()) {
      bench.leave();
      bench.members = members_with("b", state);
    }
  }
  SUBCASE("after the volume was deleted and undeleted") {
    const auto names = std::exchange(bench.names, {});
    REQUIRE(bench.counts_as_deleted());
    bench.names = names;
    bench.run();
    bench.leave();
  }
  SUBCASE("while a run asks for them") {
    bench.data("POST", "VolumeDelete/b");
    bench.meanwhile = [&bench] { bench.leave(); };
  }
  CHECK_FALSE(bench.counts_as_deleted());
  CHECK_FALSE(bench.counts_as_deleted());
}

TEST_CASE("a volume that was deleted in a member stays deleted when that member leaves") {
  MovedBench bench;
  bench.names.clear();
  bench.run();
  bench.leave();
  CHECK(bench.counts_as_deleted());
}

TEST_CASE("a deleted volume that no other member ever had is not sought in each run") {
  CaringBench bench;
  bench.keep_last(3);
  size_t questions = 0;
  bench.other_members = [&questions](const std::string&) -> Result<Value> {
    ++questions;
    return Error(Code::not_found, "no such volume");
  };
  bench.data("POST", "VolumeDelete/a");
  bench.run();
  CHECK_GT(std::exchange(questions, 0), 0);
  bench.run();
  CHECK_EQ(questions, 0);
}

TEST_CASE("retention deletes nothing if an answer lacks a required member") {
  CaringBench bench;
  bench.keep_last(2);
  bench.run();
  bench.keep_last(1);
  for (const auto& [call, member] : {std::pair{"VolumesList", "tags"},
                                     {"VolumesList", "globalId"},
                                     {"SnapshotsList", "tags"},
                                     {"SnapshotsList", "visibleVolumeId"},
                                     {"SpStatus", "dueTime"},
                                     {"KV/List/volumecare", "version"}}) {
    bench.damaged_call = call;
    bench.lost_member = member;
    const keeper::Report report = bench.run();
    REQUIRE(report.ended_by);
    CHECK_NE(report.ended_by->message().find(bench.lost_member + " is missing"), std::string::npos);
    CHECK(report.deleted.empty());
    CHECK_EQ(bench.left_of_first(), 2);
  }
  bench.damaged_call.clear();
  CHECK_EQ(bench.run().deleted.size(), 2);
}

TEST_CASE("retention spares the recovery point that a move copies") {
  CaringBench bench;
  bench.other_members = [](const std::string&) -> Result<Value> {
    return Error(Code::not_found, "no such volume");
  };
  bench.moving =
      fmt::format(R"([{{"needs":["{}"]}}])", global_id(bench.member.row, bench.first_point[0]));
  bench.keep_last(1);
  for (int run = 0; run < 3; ++run) bench.run();
  CHECK_EQ(bench.left_of_first(), 2);
  bench.moving = "[]";
  CHECK_EQ(bench.run().deleted.size(), 2);
}

}  // namespace sp::mgmt::test
