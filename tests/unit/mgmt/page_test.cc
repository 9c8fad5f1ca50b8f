// The calls of the page, and its files.
#include <fmt/format.h>

#include <array>
#include <filesystem>
#include <fstream>

#include "api/fields.h"
#include "checks.h"
#include "mgmt/calls/page.h"
#include "mgmt/calls/series_fetch.h"
#include "mgmt/http/page.h"

using namespace sp;
using namespace sp::mgmt;
using namespace sp::mgmt::test;
using namespace std::chrono_literals;

namespace {

std::string column_of(const Value& rows, const char* member = "name") {
  std::string text;
  for (const Value& row : rows.elements())
    text += (text.empty() ? "" : " ") + row[member].text_or_empty();
  return text;
}

void add_volumes(Bench& bench, VolumeId count) {
  map::Map& map = bench.member.row;
  for (VolumeId n = 1; n <= count; ++n) {
    const VolumeId id = ++map.cluster.volume_last;
    map.volumes[id] = {.id = id,
                       .name = fmt::format("{}{}", n % 2 == 0 ? "VM" : "vm", n),
                       .size_bytes = uint64_t{count + 1 - n} << 12,
                       .template_name = "t3",
                       .group = 1,
                       .root = id,
                       .tags = {{"tenant", n % 100 == 0 ? "Acme" : "other"}}};
  }
}

// Volume alpha is the machine cvm=a, with a point of `age_s` ago; beta has no policy.
struct CareBench : Bench {
  CareBench() {
    member.row.volumes[1].tags = {{"cvm", "a"}, {"vc-policy", "gold"}};
    member.row.buckets["volumecare"].pairs["config"] =
        "[format]\nversion = 1.0\n[volumecare]\nmode = primary\nremote = rome\n[policy:gold]\n"
        "mode = keep\nevery = 15m\nhourly = 4\nobjective = 30m\n[template:*]\npolicy = no\n";
  }
  int64_t now_s() { return host.host().clock.wall_ms() / 1000; }
  map::Volume& take(const std::string& slot, int64_t age_s, const std::string& more = "") {
    data("POST", "VolumeSnapshot/alpha",
         fmt::format(R"({{"name":"alpha@{0}",{2}"tags":{{"vc-entity":"cvm:a","vc-slot":"{0}",)"
                     R"("vc-time":"{1}","vc-of":"1","vc-volume":"{3}","vc-policy":"gold"}}}})",
                     slot, now_s() - age_s, more, global_id(member.row.cluster.id, 1)));
    return member.row.volumes.at(member.named("alpha@" + slot));
  }
};

// Series that answer each request with `answer`, or with nothing.
struct SeriesBench : Bench {
  SeriesBench() {
    ApiOptions options{{ServiceKind::mgmt, 1, 1}, "secret-token", 7, stored};
    options.series = {{"10.0.0.1", 9782}, {"10.0.0.1", 9783}};
    api = Api::make(host.host(), member, std::move(options));
    listener =
        host.host()
            .net.listen({"10.0.0.1", 9782}, [this](auto socket) { serve(std::move(socket)); })
            .value();
  }
  void serve(std::unique_ptr<io::Socket> accepted) {
    const size_t at = sockets.size();
    sockets.push_back(std::move(accepted));
    if (answer.empty()) return;
    sockets[at]->receive(std::as_writable_bytes(std::span(room)), [this, at](Result<size_t> got) {
      request.assign(room.data(), *got);
      const Bytes parts[] = {std::as_bytes(std::span(answer))};
      sockets[at]->send(parts, [this, at](const Status&) {
        host.host().reactor.later(1s, [this, at] { sockets[at].reset(); });
      });
    });
  }
  std::string missing() {
    return data("GET", "SpSeries", R"({"what":"cluster.iops"})")["missing"].text_or_empty();
  }
  std::string answer, request;
  std::array<char, 8192> room{};
  std::unique_ptr<io::Listener> listener;
  std::vector<std::unique_ptr<io::Socket>> sockets;
};

}  // namespace

TEST_CASE("names are sorted as people do it") {
  const std::vector<std::string_view> order = {
      "", "a", "a01", "a1", "a1b", "A2", "a2", "a10", "a99999999999999999999999", "aa", "B"};
  for (size_t i = 0; i < order.size(); ++i)
    for (size_t j = 0; j < order.size(); ++j) CHECK(comes_before(order[i], order[j]) == (i < j));
}

TEST_CASE("pages of volumes hold each volume once, in order") {
  Bench bench;
  add_volumes(bench, 250);
  bench.data("POST", "VolumeSnapshot/vm1", R"({"name":"vm1@x"})");
  std::string all, expected = "alpha beta";
  for (int n = 1; n <= 250; ++n) expected += fmt::format(" {}{}", n % 2 == 0 ? "VM" : "vm", n);
  for (const int offset : {0, 100, 200}) {
    const Value page =
        bench.data("GET", "SpVolumesPage", fmt::format(R"({{"offset":{}}})", offset));
    CHECK(page["total"].integer_or_zero() == 252);
    all += (offset == 0 ? "" : " ") + column_of(page["rows"]);
  }
  CHECK(all == expected);
  CHECK(bench.data("GET", "SpVolumesPage", R"({"offset":9000})")["offset"].integer_or_zero() ==
        200);
  const auto names = [&](const char* json) {
    return column_of(bench.data("GET", "SpVolumesPage", json)["rows"]);
  };
  CHECK(names(R"({"sort":"size","limit":3})") == "beta VM250 vm249");
  CHECK(names(R"({"sort":"name","descending":true,"limit":2,"offset":1})") == "vm249 VM248");
  CHECK(names(R"({"match":" TENANT=acme  vm "})") == "VM100 VM200");
  CHECK(names(R"({"match":".*"})").empty());
  for (const char* wrong : {R"({"sort":"colour"})", R"({"limit":0})", R"({"limit":1001})",
                            R"({"offset":-1})", R"({"match":7})", R"({"page":1})"})
    CHECK(bench.error("GET", "SpVolumesPage", wrong) == "invalidParam");
}

TEST_CASE("a volume is as well as the worst of its disk sets") {
  Bench bench;
  const auto state = [&] {
    return bench.data("GET", "SpVolumeOverview/alpha")["state"].text_or_empty();
  };
  map::DiskSet& set = bench.member.row.sets.at({1, 0});
  CHECK(state() == "up");
  set.acting.pop_back();
  CHECK(state() == "degraded");
  set.acting.pop_back();
  CHECK(state() == "read-only");
  bench.member.row.disks.at(set.acting[0]).up = false;
  CHECK(state() == "down");
}

TEST_CASE("the overview of a volume has its own snapshots, the newest first, and its disks") {
  Bench bench;
  for (const char* name : {"alpha@1", "beta@1", "alpha@2"})
    bench.data("POST", "VolumeSnapshot/" + std::string(name, strcspn(name, "@")),
               fmt::format(R"({{"name":"{}"}})", name));
  const Value one = bench.data("GET", "SpVolumeOverview/alpha");
  CHECK(column_of(one["snapshots"]["rows"]) == "alpha@2 alpha@1");
  CHECK(column_of(one["disks"], "id") == "100 101 200 201 300");
  CHECK(column_of(one["disks"], "objects") == "128 128 128 128 256");
  CHECK(bench.error("GET", "SpVolumeOverview/gamma") == "objectDoesNotExist");
}

TEST_CASE("the layout is told without a quorum, and no fill that is not known") {
  Bench bench;
  bench.member.report_list.push_back({.service = {ServiceKind::server, 1, 1}});
  for (const DiskId disk : {100, 101})
    bench.member.report_list.back().report.disks.push_back(
        {.disk = disk, .blocks_total = 200, .blocks_used = 50});
  bench.member.row.disks.at(101).up = false;
  bench.member.has_lease = false;
  const Value nodes = bench.data("GET", "SpLayout")["nodes"];
  CHECK(column_of(nodes, "mgmt") == "10.0.0.1:81 10.0.0.2:81 10.0.0.3:81");
  const Value& disks = nodes.elements().at(0)["disks"];
  CHECK(column_of(disks, "state") == "up down");
  CHECK(disks.elements()[0]["percent"].integer_or_zero() == 25);
  CHECK(disks.elements()[1]["percent"].is_null());
}

TEST_CASE("the layout says what a disk that is down means for the data") {
  Bench bench;
  map::Map& map = bench.member.row;
  const auto lose = [&map](DiskId disk) {
    map.disks.at(disk).up = false;
    for (auto& [id, set] : map.sets)
      if (set.acting.size() > 1) std::erase(set.acting, disk);
  };
  const auto effect = [&bench] {
    const Value node = bench.data("GET", "SpLayout")["nodes"].elements().at(2);
    CHECK(to_json(node["effect"]) != "null");
    return node["disks"].elements().at(0)["effect"]["text"].text_or_empty();
  };
  lose(300);
  CHECK(effect().ends_with("which survives 1 more failure"));
  CHECK(mentions(bench.call("GET", "DiskDescribe/300"), "survives 1 more failure"));
  lose(200);
  CHECK(effect().ends_with("too few copies left: writes wait"));
  lose(100);
  CHECK(effect().starts_with("some of its data is unavailable"));
  map.volumes.clear();
  CHECK(effect() == "no volume needs its data");
}

TEST_CASE("care tells first what has no policy, then what is late, and the lag of sites") {
  CareBench bench;
  bench.member.row.buckets["sites"].pairs["rome"] = "[site:rome]\nid = 2gq.b\nvia = true\n";
  bench.take("s1", 4000).tags["sp-base.rome"] = "there";
  Value care = bench.data("GET", "SpCare");
  CHECK(care["fault"].text_or_empty().empty());
  CHECK(column_of(care["rows"]) == "beta cvm=a");
  CHECK(column_of(care["rows"], "state") == "unprotected late");
  map::Volume& second = bench.take("s2", 10);
  care = bench.data("GET", "SpCare", R"({"match":"alpha"})");
  CHECK(column_of(care["rows"], "state") == "ok");
  CHECK(column_of(care["sites"], "late") == "1");
  CHECK(care["sites"].elements().at(0)["lag"].integer_or_zero() >= 4000);
  second.tags["sp-base.rome"] = "there";
  CHECK(column_of(bench.data("GET", "SpCare")["sites"], "late") == "0");
  CHECK(column_of(bench.data("GET", "SpCarePoints", R"({"entity":"cvm=a"})")["rows"], "slot") ==
        "s2 s1");
  CHECK(bench.error("GET", "SpCarePoints", R"({"entity":""})") == "objectDoesNotExist");
  bench.member.row.buckets["volumecare"].pairs["config"] = "[what";
  CHECK_FALSE(bench.data("GET", "SpCare")["fault"].text_or_empty().empty());
}

TEST_CASE("a plan that the other site has taken over is superseded") {
  Bench bench;
  auto& pairs = bench.member.row.buckets["dr"].pairs;
  pairs = {{"plan.shop", "[plan:shop]\ntest-every = 1h\n"},
           {"term.shop", R"({"term":1,"site":"berlin"})"},
           {"work.shop", R"({"term":1,"here":"berlin","phase":"running"})"}};
  CHECK(column_of(bench.data("GET", "SpCare")["plans"], "state") == "running");
  CHECK(column_of(bench.data("GET", "SpCare")["plans"], "testEvery") == "3600");
  pairs["term.shop"] = R"({"term":2,"site":"rome"})";
  CHECK(column_of(bench.data("GET", "SpCare")["plans"], "state") == "superseded");
  pairs["work.shop"] = "{";
  CHECK(column_of(bench.data("GET", "SpCare")["plans"], "state") == "unknown");
}

TEST_CASE("a point that is held keeps its reason, and loses its date") {
  CareBench bench;
  const VolumeId id = bench.take("s1", 0, R"("deleteAfter":1000,)").id;
  bench.data("POST", "SpPointHold", R"({"entity":"cvm=a","point":"s1","reason":"<b> it's_"})");
  CHECK(bench.member.row.lineages.at(id).delete_at_s == 0);
  CHECK(column_of(bench.data("GET", "SpCarePoints", R"({"entity":"cvm=a"})")["rows"], "hold") ==
        "<b> it's_");
  CHECK(bench.error("POST", "SpPointHold", R"({"entity":"cvm=a","point":"s9"})") ==
        "objectDoesNotExist");
  CHECK(bench.error("POST", "SpPointHold",
                    fmt::format(R"({{"entity":"cvm=a","point":"s1","reason":"{:<<99}"}})", "")) ==
        "invalidParam");
}

TEST_CASE("a hold is sure only when a run that has looked before it is over") {
  CareBench bench;
  bench.take("s1", 0);
  map::KeyValueBucket& lock = bench.member.row.buckets["vc-lock"];
  lock.pairs["run"] = "somebody";
  const auto answer = bench.start("POST", "SpPointHold", R"({"entity":"cvm=a","point":"s1"})");
  bench.world.run_for(5s);
  REQUIRE_FALSE(answer->has_value());
  std::string expected = R"("ok":true)";
  SUBCASE("it ends") { lock.pairs.clear(); }
  SUBCASE("it has died") {}
  SUBCASE("it goes on") { ++lock.version, expected = "tryAgain"; }
  SUBCASE("it deletes the point") {
    bench.data("POST", "SnapshotUpdate/alpha@s1", R"({"tags":{"sp-hold":""}})");
    bench.data("POST", "SnapshotDelete/alpha@s1");
    lock.pairs.clear(), expected = "has deleted the point";
  }
  bench.api->map_changed();
  bench.world.run_for(20s);
  REQUIRE(answer->has_value());
  CHECK(mentions(**answer, expected));
}

TEST_CASE("a curve is asked for by its name, and comes on an even grid") {
  SeriesBench bench;
  const int64_t to_s = bench.host.host().clock.wall_ms() / 10'000 * 10;
  const std::string id = global_id(bench.member.row.cluster.id, 1);
  bench.answer = fmt::format(
      "HTTP/1.0 200 OK\r\n\r\n"
      R"({{"status":"success","data":{{"result":[{{"metric":{{"id":"{}"}},"values":)"
      R"([[1,"9"],[{},"1.5"],[{},"+Inf"],[{},"x\""],[{},"9"],[]]}}]}}}})",
      id, to_s - 30, to_s - 10, to_s, to_s + 10);
  const Value curve = bench.data(
      "GET", "SpSeries",
      fmt::format(R"({{"what":"volume.iops","of":"alpha","to":{},"seconds":40,"points":4}})",
                  to_s));
  CHECK(curve["from"].integer_or_zero() == to_s - 30);
  CHECK(to_json(curve["lines"]) == R"([{"name":"alpha","values":[1.5,null,null,null]}])");
  CHECK(bench.request.find("id%3D%22" + id + "%22%7D%5B10s%5D") != std::string::npos);
  for (const char* wrong :
       {R"({"what":"up"})", R"({"what":"disk.iops","of":"1\"}"})",
        R"({"what":"cluster.iops","of":"x"})", "{}", R"({"what":"cluster.iops","points":3601})"})
    CHECK(bench.error("GET", "SpSeries", wrong) == "invalidParam");
  // A week comes from the other series, which do not run.
  CHECK(mentions(bench.call("GET", "SpSeries", R"({"what":"cluster.iops","seconds":604800})"),
                 "series at 10.0.0.1:9783"));
}

TEST_CASE("only the slowest volumes are asked for with all their points") {
  SeriesBench bench;
  const std::string id = global_id(bench.member.row.cluster.id, 1);
  bench.answer = fmt::format(
      "HTTP/1.0 200 OK\r\n\r\n"
      R"({{"status":"success","data":{{"result":[{{"metric":{{"id":"{}"}},"values":[]}},)"
      R"({{"metric":{{"id":"\"}}evil"}},"values":[]}}]}}}})",
      id);
  const Value curve = bench.data("GET", "SpSeries", R"({"what":"volumes.slowest"})");
  CHECK(curve["lines"].elements().at(0)["name"].text_or_empty() == "alpha");
  const std::string last = bench.request.substr(bench.request.rfind("GET "));
  CHECK(last.find(id.substr(0, id.find('.'))) != std::string::npos);
  CHECK(last.find("topk") == std::string::npos);
  CHECK(last.find("evil") == std::string::npos);
}

TEST_CASE("series that answer nonsense give no curves, and the reason") {
  SeriesBench bench;
  const std::string head = "HTTP/1.1 422 No\r\n\r\n";
  const std::pair<std::string, const char*> cases[] = {
      {"SSH-2.0\r\n", "not HTTP"},
      {head + "<html>", "not JSON"},
      {head + R"({"status":"error","error":"too many series"})", "too many series"},
      {head + std::string(series_bytes_max, ' '), "too long"}};
  for (const auto& one : cases) {
    bench.answer = one.first;
    CHECK(bench.missing().find(one.second) != std::string::npos);
  }
}

TEST_CASE("series that are silent hold nothing else up, and only so many requests") {
  SeriesBench bench;
  std::shared_ptr<std::optional<Response>> last;
  for (size_t i = 0; i < series_fetches_max; ++i)
    last = bench.start("GET", "SpSeries", R"({"what":"cluster.iops"})");
  CHECK(bench.error("GET", "SpSeries", R"({"what":"cluster.iops"})") == "tooManyRequests");
  CHECK(bench.call("GET", "SpVolumesPage").status == 200);
  CHECK_FALSE(last->has_value());
  bench.world.run_for(series_patience + 1s);
  REQUIRE(last->has_value());
  CHECK(mentions(**last, "no answer within"));
  last = bench.start("GET", "SpSeries", R"({"what":"cluster.iops"})");
  bench.settle();
  bench.api.reset();
  bench.world.run_for(2 * series_patience);
  CHECK_FALSE(last->has_value());
}

TEST_CASE("the page gives its own files, and no others") {
  std::string top = (std::filesystem::temp_directory_path() / "sp-page-XXXXXX").string();
  REQUIRE(mkdtemp(top.data()) != nullptr);
  std::filesystem::create_directory(top + "/web");
  for (const char* name : {"/web/index.html", "/web/main.js", "/web/token", "/other.js"})
    std::ofstream(top + name) << name;
  const PagePlaces places{top + "/web", top + "/none"};
  CHECK(page_file(places, "/")->body == "/web/index.html");
  CHECK(page_file(places, "/web/main.js")->type.starts_with("text/javascript"));
  CHECK(page_file(places, "/web/dygraph.js")->body == "// not installed\n");
  CHECK_FALSE(page_file(places, "/ctrl/1.0/SpStatus"));
  for (const char* path : {"/web/../other.js", "/web/token", "/web/", "/web/x.js", "/web/main.js/"})
    CHECK(page_file(places, path)->status == 404);
  std::filesystem::remove_all(top);
}
