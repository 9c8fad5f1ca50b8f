// What keeps scripts and upgrades of older clusters working, and what the API tells of its changes.
#include <fmt/format.h>

#include "api/fields.h"
#include "mgmt/requests/audit.h"
#include "mgmt/requests/gate.h"
#include "platform/base/client_id.h"
#include "state_bench.h"

namespace sp::mgmt::test {

using namespace std::chrono_literals;

namespace {

// Whether a request that names no rules is taken by the careful ones, which have this error name.
bool is_careful_by_default(StateBench& bench) {
  if (!bench.member.row.buckets.contains("b")) bench.agree(map::CreateBucket{"b"});
  std::optional<Response> answer;
  Request request{"POST", "/ctrl/1.0/KV/Set/b", R"({"runIfVersionIs":99,"set":{}})",
                  "secret-token"};
  request.by_default = true;
  bench.api->handle(request, [&answer](Response response) { answer = std::move(response); });
  bench.settle();
  return mentions(answer.value(), "\"versionMismatch\"");
}

struct LogLines {
  std::vector<std::string> all;
  Log log{"mgmt", LogLevel::info,
          [this](LogLevel, std::string_view line) { all.emplace_back(line); }};
};

}  // namespace

TEST_CASE("a cluster keeps the default rules that its bucket notes, unless sp.toml names some") {
  StateBench old, young, told(feature_level_least, {.careful_by_default = false});
  for (StateBench* const bench : {&old, &told})
    bench->post("KV/Set/sp-settings", R"({"set":{"default-rules":"careful"}})");
  CHECK(is_careful_by_default(old));
  CHECK_FALSE(is_careful_by_default(young));
  CHECK_FALSE(is_careful_by_default(told));
  StateBench asked(feature_level_least, {.careful_by_default = true});
  CHECK(is_careful_by_default(asked));
}

TEST_CASE("a level that is refused names the processes of another version") {
  Bench bench;
  for (auto& [id, service] : bench.member.row.services) service.version = "0.5.0";
  const auto raise = [&bench] {
    bench.member.refuse_next =
        Error(Code::refused, "node 2 ('node2') supports levels up to 11 only");
    return bench.call("POST", "SpFeatureLevelRaise", R"({"level":12})");
  };
  CHECK(mentions(raise(), "restart sp-beacon"));
  bench.member.row.services.at({ServiceKind::client, 2, 1}).version = "0.4.0";
  CHECK(mentions(raise(), "but sp-block on node 2 has 0.4.0"));
}

TEST_CASE_FIXTURE(StateBench, "a revert to another volume's snapshot keeps the old content") {
  careful = false;
  const VolumeId mine = create("mine", R"("template":"t","size":4096)");
  create("other", R"("template":"t","size":4096)");
  snapshot("mine", "own");
  snapshot("other", "foreign");
  post("VolumeRevert/mine", R"({"toSnapshot":"own"})");
  CHECK(member.row.trash.empty());
  const VolumeId content = map::layer_of(member.row, mine);
  const Value answer = post("VolumeRevert/mine", R"({"toSnapshot":"foreign"})");
  REQUIRE_EQ(member.row.trash.size(), 1);
  const map::Trashed kept = member.row.trash.begin()->second;
  CHECK_EQ(map::layer_of(member.row, kept.volume), content);
  CHECK(answer["note"].text_or_empty().ends_with(kept.name));
  post("SpVolumeUndelete/" + kept.name);
  CHECK_EQ(member.row.lineages.at(kept.volume).delete_at_s, 0);
  careful = true;
  post("VolumeRevert/mine", R"({"toSnapshot":")" + kept.name + R"("})");
  CHECK_EQ(map::parent_of(member.row, map::layer_of(member.row, mine)), content);
  const size_t rows = member.row.volumes.size();
  CHECK_EQ(error("POST", "VolumeRevert/mine", R"({"toSnapshot":"foreign"})"), "operationRefused");
  CHECK_EQ(member.row.volumes.size(), rows);
}

TEST_CASE_FIXTURE(StateBench,
                  "an acknowledged warning is a note until it changes or its time ends") {
  member::ServiceReport& report = member.report_list.emplace_back();
  report.service = state::test::server(1);
  wire::DiskNews& news = report.report.news.disks.emplace_back();
  news = {.disk = 10, .blocks_repaired = 100};
  const auto severity = [this] {
    const Value status = data("GET", "SpStatus");
    for (const Value& row : status["warnings"].elements())
      if (row["code"].text_or_empty() == "DISK-ERRORS") return row["severity"].text_or_empty();
    return std::string();
  };
  CHECK_EQ(severity(), "warning");
  post("SpAcknowledge", R"({"code":"DISK-ERRORS"})");
  CHECK_EQ(severity(), "note");
  ++news.blocks_repaired;
  CHECK_EQ(severity(), "warning");
  post("SpAcknowledge", R"({"code":"disk-errors","seconds":60})");
  CHECK_EQ(severity(), "note");
  SUBCASE("its time ends") { world.run_for(61s); }
  SUBCASE("it is withdrawn") { post("SpAcknowledge", R"({"code":"DISK-ERRORS","seconds":0})"); }
  CHECK_EQ(severity(), "warning");
  CHECK_EQ(error("POST", "SpAcknowledge", R"({"code":"COPIES-MISSING"})"), "invalidParam");
  CHECK_EQ(error("POST", "SpAcknowledge", R"({"code":"DRIVE-HOT"})"), "objectDoesNotExist");
}

TEST_CASE_FIXTURE(StateBench, "what empties the trash as a side effect says so") {
  create("v", R"("template":"t","size":4096)");
  for (int i = 0; i <= 64; ++i) {
    snapshot("v", fmt::format("s{}", i));
    CHECK_EQ(post(fmt::format("SnapshotDelete/s{}", i))["note"].text_or_empty(),
             i < 64 ? "" : "deleted permanently from the trash: s0");
  }
  post("VolumeDelete/v");
  CHECK(mentions(call("POST", "VolumeTemplateDelete/t"),
                 "deleted permanently from the trash: v, s1"));
}

TEST_CASE_FIXTURE(StateBench, "a driver reverts a volume that takes no writes") {
  careful = false;
  const VolumeId mine = create("mine", R"("template":"t","size":1073741824)");
  create("other", R"("template":"t","size":1073741824)");
  const VolumeId foreign = snapshot("other", "foreign");
  for (const DiskId disk : {10, 20, 30, 40})
    agree(map::DiskFailed{.disk = disk, .start_id = disk / 10U, .why = "broken"});
  post("VolumeRevert/mine", R"({"toSnapshot":"foreign"})");
  CHECK(member.row.trash.empty());
  CHECK_EQ(map::parent_of(member.row, map::layer_of(member.row, mine)),
           map::layer_of(member.row, foreign));
}

TEST_CASE_FIXTURE(StateBench, "a revert keeps the old content if an outage ends while it waits") {
  careful = false;
  const VolumeId mine = create("mine", R"("template":"t","size":1073741824)");
  create("other", R"("template":"t","size":1073741824)");
  snapshot("other", "foreign");
  const ClientId command = client_of(1, 2);
  agree(state::test::service_up(service_of_client(command), 5));
  agree(state::test::reassign(mine, {command}));
  for (const DiskId disk : {10, 20, 30, 40})
    agree(map::DiskFailed{.disk = disk, .start_id = disk / 10U, .why = "broken"});
  const auto answer = start("POST", "VolumeRevert/mine", R"({"toSnapshot":"foreign"})");
  settle();
  REQUIRE_FALSE(answer->has_value());
  for (const DiskId disk : {10, 20, 30, 40})
    agree(map::DiskReturned{member.row.disks.at(disk), disk / 10U});
  complete_recoveries();
  agree(state::test::reassign(mine, {}, {command}, true));
  api->map_changed();
  REQUIRE(world.run_until([&] { return answer->has_value(); }, std::chrono::seconds(10)));
  CHECK_EQ(member.row.trash.size(), 1);
}

TEST_CASE_FIXTURE(StateBench, "the id of a snapshot in the trash does not delete a copy of it") {
  create("v", R"("template":"t","size":4096)");
  const std::string id = global_id(member.row, snapshot("v", "original"));
  post("VolumeSnapshot/v", fmt::format(R"({{"name":"copy","tags":{{"sp-origin":"{}.100"}}}})", id));
  post("SnapshotDelete/original");
  CHECK_EQ(error("POST", "SnapshotDelete/~" + id), "objectDoesNotExist");
  careful = false;
  post("SnapshotDeleteById/" + id, R"({"now":true})");
  CHECK(member.row.trash.empty());
  CHECK(member.row.find_volume("copy") != nullptr);
}

TEST_CASE_FIXTURE(StateBench, "a name that fits several things is answered with a list of them") {
  for (int i = 0; i < 2; ++i) {
    create("twice", R"("template":"t","size":4096)");
    post("VolumeDelete/twice");
  }
  CHECK(mentions(call("POST", "SpVolumeUndelete/twice"), "name one by its id"));
  create("v", R"("template":"t","size":4096)");
  for (const char* name : {"one", "two"})
    post("VolumeSnapshot/v",
         fmt::format(R"({{"name":"{}","tags":{{"sp-origin":"far.b.5.100"}}}})", name));
  CHECK(mentions(call("POST", "SnapshotDeleteById/far.b.5"), "name one of one, two"));
  member.row.nodes.at(1).name = "2";
  CHECK(mentions(call("GET", "SpNodeCheckStop/2"), "node 1 ('2'), node 2 ('n2')"));
  CHECK_EQ(data("GET", "SpNodeCheckStop/02")["nodeId"].integer_or_zero(), 2);
  post("MaintenanceSet", R"({"nodeId":2,"duration":60})");
  CHECK(member.row.maintenance.contains(2));
}

TEST_CASE_FIXTURE(StateBench, "a snapshot is rebased on one below it, or on none") {
  create("v", R"("template":"t","size":4096)");
  for (const char* name : {"a", "b", "c", "d"}) snapshot("v", name);
  const auto parent = [this](const std::string& name) {
    return data("GET", "Snapshot/" + name).elements().at(0)["parentName"].text_or_empty();
  };
  post("SnapshotRebase/d", R"({"parentName":"b"})");
  CHECK_EQ(parent("d"), "b");
  post("SnapshotDelete/b");
  CHECK_EQ(parent("d"), "a");
  post("SnapshotRebase/d");
  CHECK_EQ(parent("d"), "");
  CHECK_EQ(parent("c"), "a");
  CHECK_EQ(error("POST", "SnapshotRebase/c", R"({"parentName":"d"})"), "operationRefused");
}

TEST_CASE("the line of a change has no secret, no control character, and an end") {
  LogLines lines;
  const auto line_of = [&lines](const std::string& call, const std::string& json) {
    audit_change(lines.log, {"POST", "/ctrl/1.0/" + call, json, "the-token", "10.0.0.7"},
                 *parse_json(json), "ok", 12);
    return lines.all.back();
  };
  CHECK_EQ(line_of("SpTargetHostAdd", R"({"name":"h","secret":"s1","targetSecret":["s2"]})"),
           "mgmt: change from=10.0.0.7 call=SpTargetHostAdd outcome=ok generation=12 token=unknown "
           "arguments={name:h,secret:*,targetSecret:[*]}");
  CHECK(line_of("iSCSIConfig", R"({"commands":[{"createInitiator":{"secret":"s"}}]})")
            .ends_with("{commands:[{createInitiator:{secret:*}}]}"));
  CHECK(line_of("KV/Set/b", R"({"set":{"a":"s"}})").ends_with("{set:{a:*}}"));
  CHECK(line_of("VolumeCreate", R"({"name":"a\r\u001b"})").ends_with("{name:a??}"));
  std::string many = "[0";
  for (int i = 0; i < 5000; ++i) many += ",0";
  CHECK_LT(line_of("VolumesReassign", many + "]").size(), 2200);
}

TEST_CASE("a token at the place where a text is cut is not logged in part") {
  LogLines lines;
  const auto is_hidden = [&lines](const std::string& call, const std::string& json) {
    audit_change(lines.log, {"POST", "/ctrl/1.0/" + call, json, "the-token", "10.0.0.7"},
                 *parse_json(json), "ok", 12);
    return lines.all.back().find('z') == std::string::npos;
  };
  std::string many;
  for (int i = 0; i < 850; ++i) many += "0,";
  const std::string text = std::string(280, '-') + "sp_12_" + std::string(64, 'z');
  CHECK(is_hidden("VolumeDelete/" + text.substr(13), "{}"));
  CHECK(is_hidden("VolumeCreate", R"({"name":")" + text + R"("})"));
  CHECK(is_hidden("VolumeCreate", R"({")" + text + R"(":1})"));
  CHECK(is_hidden("VolumesReassign", "[" + many + '"' + text + R"("])"));
}

TEST_CASE("a change that the service drops when it stops is logged with an unknown outcome") {
  LogLines lines;
  Bench bench;
  bench.host.host().log = lines.log;
  bench.data("POST", "VolumeCreate", R"({"name":"a","template":"t3","size":4096})");
  SUBCASE("proposed") { bench.member.hold_commands = true; }
  SUBCASE("committed, and not confirmed") { bench.member.hold_confirms = true; }
  const auto answer = bench.start("POST", "VolumeUpdate/a", R"({"size":8192})");
  bench.settle();
  REQUIRE_FALSE(answer->has_value());
  REQUIRE_EQ(lines.all.size(), 1);
  const uint64_t generation = bench.member.row.index;
  bench.member.changed = nullptr;
  bench.api.reset();
  bench.member.release();
  bench.settle();
  REQUIRE_EQ(lines.all.size(), 2);
  CHECK_EQ(lines.all.back(),
           fmt::format("mgmt: change from=here call=VolumeUpdate/a "
                       "outcome=unknown generation={} token=unknown arguments={{size:8192}}",
                       generation));
}

TEST_CASE("two tokens are valid at a time, and wrong ones cannot flood the log") {
  Gate gate;
  LogLines lines;
  const io::Instant start;
  const auto admits = [&](const std::string& token, const std::string& source) {
    return gate.admit({.token = token, .source = source}).error.empty();
  };
  gate.set_tokens("first-token", "second-token");
  CHECK(admits("first-token", "10.0.0.1"));
  CHECK(admits("second-token", "10.0.0.2"));
  CHECK_FALSE(admits("", "10.0.0.3"));
  gate.report(lines.log, start);
  CHECK(lines.all == std::vector<std::string>{"mgmt: wrong token from=10.0.0.3 requests=1",
                                              "mgmt: second token used from=10.0.0.2 requests=1"});
  gate.set_tokens("second-token", "");
  CHECK_FALSE(admits("first-token", "10.0.0.3"));
  CHECK_FALSE(admits("", "10.0.0.3"));
  for (int i = 0; i < 1000; ++i) {
    admits("guess", fmt::format("10.1.{}.{}", i / 250, i % 250));
    gate.report(lines.log, start + io::Duration(i * 50ms));
  }
  CHECK_EQ(lines.all.size(), 2 + Gate::addresses_max);
  gate.report(lines.log, start + io::Duration(Gate::quiet_time));
  CHECK_EQ(lines.all.back(), "mgmt: wrong token from=10.0.0.3 requests=2");
}

}  // namespace sp::mgmt::test
