// What sp-status finds: each cause once, with a code and what to do.
#include <doctest/doctest.h>

#include <algorithm>

#include "fake_member.h"
#include "mgmt/planning/cures.h"
#include "mgmt/status/parts.h"

using namespace sp;
using namespace sp::mgmt::test;

namespace {

struct Found {
  std::string health;
  std::vector<std::string> lines;  // "severity CODE text"

  size_t count(std::string_view part) const {
    return static_cast<size_t>(std::count_if(lines.begin(), lines.end(), [&](const auto& line) {
      return line.find(part) != std::string::npos;
    }));
  }
  std::string all() const {
    std::string text = health + "\n";
    for (const auto& line : lines) text += line + "\n";
    return text;
  }
};

// Without the note that each sample cluster has.
Found look(Bench& bench) {
  const api::Value status = bench.data("GET", "SpStatus");
  Found found{status["severity"].text_or_empty(), {}};
  for (const api::Value& warning : status["warnings"].elements())
    if (warning["code"].text_or_empty() != "NOT-HARDENED")
      found.lines.push_back(warning["severity"].text_or_empty() + " " +
                            warning["code"].text_or_empty() + " " +
                            warning["text"].text_or_empty());
  return found;
}

member::ServiceReport report_of(ServiceKind kind, NodeId node) {
  member::ServiceReport report;
  report.service = {kind, node, 1};
  return report;
}

void take_node_down(map::Map& map, NodeId node) {
  map.nodes.at(node).up = false;
  for (auto& [id, service] : map.services)
    if (id.node == node) service.up = false;
  for (auto& [id, disk] : map.disks)
    if (disk.server.node == node) disk.up = false;
}

}  // namespace

TEST_CASE("a node that is down is said once, with its disks, its volumes and its code") {
  Bench bench;
  take_node_down(bench.member.row, 2);
  const Found found = look(bench);
  CHECK_MESSAGE(found.count("warning NODE-DOWN node 2 (node2) is down, with disks 200, 201; it has "
                            "attached alpha") == 1,
                found.all());
  CHECK(found.count("disk 200") == 0);
  CHECK(found.count("client on node 2") == 0);  // its applications are gone as well
}

TEST_CASE("a node that is down or set apart because of a link is named with that link") {
  using wire::LinkFault;
  Bench bench;
  take_node_down(bench.member.row, 2);
  wire::LinkNews& news =
      bench.member.report_list.emplace_back(report_of(ServiceKind::beacon, 1)).node.links;
  news.bad = {{1, 2, LinkFault::beacons, 3}};
  CHECK(look(bench).count("its link to the leading node 1 is broken, and node 3 still hears") == 1);
  bench.member.row.nodes.at(2).up = true;
  const std::pair<std::vector<wire::BadLink>, std::string> reasons[] = {
      {{{1, 2, LinkFault::cut}, {3, 2, LinkFault::cut}},
       "nodes 1, 3 cannot connect to its servers"},
      {{{1, 2, LinkFault::cut}, {2, 1, LinkFault::cut}},
       "its servers have no connection with node 1"},
      {{{2, 3, LinkFault::lossy}}, "packets to and from node 3 are lost"},
      {{{1, 2, LinkFault::on_trial, 0, 7500}}, "it reaches node 1 again, and returns in 8"}};
  for (const auto& reason : reasons) {
    news = {reason.first, {2}};
    const Found found = look(bench);
    CHECK_MESSAGE(
        found.count("warning NODE-APART node 2 (node2) is set apart, with disks 200, 201: " +
                    reason.second) == 1,
        found.all());
    CHECK(found.count("SERVICE-DOWN") == 0);
  }
  news = {{{2, 1, LinkFault::slow}, {2, 3, LinkFault::slow}}, {2}};
  CHECK(look(bench).count("NETWORK-SLOW") == 0);
  news.apart.clear();
  CHECK(look(bench).count("warning NETWORK-SLOW packets between node 2 (node2) and nodes 1, 3") ==
        1);
}

TEST_CASE("severe findings come first, and notes do not make the whole worse") {
  Bench bench;
  map::Map& map = bench.member.row;
  map.groups.at(1).copies = 2;
  map.groups.at(1).min_copies = 1;
  CHECK_MESSAGE(look(bench).health == "ok", look(bench).all());
  CHECK(look(bench).count("note MIN-COPIES") == 1);
  map.nodes.at(3).up = false;
  map.services.at({ServiceKind::client, 2, 1}).up = false;
  const Found found = look(bench);
  REQUIRE(found.lines.size() >= 3);
  CHECK(found.health == "critical");
  CHECK(found.lines.front().starts_with("critical CLIENT-DOWN"));
  CHECK(found.lines.back().starts_with("note"));
}

TEST_CASE("a template that still takes writes with one copy of three is reminded of") {
  Bench bench;
  bench.member.row.groups.at(1).min_copies = 1;
  const Found found = look(bench);
  CHECK(found.health == "warning");
  CHECK_MESSAGE(found.count("sp-template update t3 --min-copies 2") == 1, found.all());
}

TEST_CASE("a finding carries the command of its text as a call") {
  Bench bench;
  bench.member.row.groups.at(1).min_copies = 1;
  const api::Value status = bench.data("GET", "SpStatus");
  const api::Value& finding = status["warnings"].elements().at(0);
  CHECK(api::to_json(finding["cure"]) ==
        R"({"kind":"choice","command":"sp-template update t3 --min-copies 2",)"
        R"("path":"VolumeTemplateUpdate/t3","body":{"minCopies":2}})");
}

TEST_CASE("the service understands the call of each cure") {
  namespace cures = mgmt::cures;
  for (const api::Cure& cure :
       {cures::retest(101), cures::use_journal(101, "/j"), cures::let_vote(3),
        cures::accept_outdated(), cures::accept_loss(101), cures::allow_reads(101),
        cures::forget(101), cures::cancel_drain(101), cures::end_network_drain(1),
        cures::need_copies("t3", 2)}) {
    CAPTURE(cure.command);
    Bench bench;
    const auto answer = bench.start("POST", cure.path, cure.json);
    bench.settle();
    const std::string body = answer->has_value() ? (*answer)->body : "";
    CHECK(body.find("noSuchCall") == std::string::npos);
    CHECK(body.find("invalidParam") == std::string::npos);
    if (cure.kind == api::Cure::Kind::loss)
      CHECK(bench.data("GET", cures::preview_of(cure)).array() != nullptr);
  }
}

TEST_CASE("a client that is down while volumes are attached to it is critical") {
  Bench bench;
  bench.member.row.services.at({ServiceKind::client, 1, 1}).up = false;
  CHECK(look(bench).health == "ok");  // nobody waits there
  bench.member.row.services.at({ServiceKind::client, 2, 1}).up = false;
  Found found = look(bench);
  CHECK(found.health == "critical");
  CHECK_MESSAGE(found.count("CLIENT-DOWN client on node 2 is down; alpha is attached there") == 1,
                found.all());
  bench.member.row.services.erase({ServiceKind::client, 2, 1});  // it never ran
  CHECK(look(bench).count("CLIENT-DOWN") == 1);
}

TEST_CASE("hundreds of disk sets that wait for one disk are one finding") {
  Bench bench;
  map::Map& map = bench.member.row;
  map.groups.at(1).set_count = 256;
  auto report = report_of(ServiceKind::server, 1);
  for (uint16_t i = 0; i < 256; ++i) {
    map.sets[{1, i}] = map.sets.at({1, 0});
    map.sets[{1, i}].id = {1, i};
    map.sets[{1, i}].acting = map.sets[{1, i}].base = {300};
    report.report.sets.push_back({{1, i}, 1, "activation: disk 300 does not answer"});
  }
  map.disks.at(300).up = false;
  bench.member.report_list = {report};
  const Found found = look(bench);
  CHECK_MESSAGE(found.lines.size() <= 4, found.all());
  CHECK(
      found.count("critical SETS-DOWN 256 disk sets do not serve: each waits for disk 300; volumes "
                  "alpha, beta have pieces there") == 1);
  CHECK(found.count("critical REQUESTS-WAIT 256 requests of 256 disk sets wait for activation") ==
        1);
}

TEST_CASE("disk sets that stop no volume and no snapshot are only a warning") {
  Bench bench;
  map::Map& map = bench.member.row;
  map::DiskSet set = map.sets.at({1, 0});
  set.id = {2, 0};
  set.acting = set.base = {301};
  std::string critical = "critical WRITES-WAIT";
  SUBCASE("below min_copies") {}
  SUBCASE("down") {
    map.disks.at(301).up = false;
    critical = "critical SETS-DOWN";
  }
  map.sets[set.id] = set;
  map.groups[2] = map.groups.at(1);
  map.groups[2].id = 2;
  map.groups[2].set_count = 1;
  const Found found = look(bench);
  CHECK_MESSAGE(found.health == "warning", found.all());
  CHECK(found.count("a new volume would wait for 1 disk set") == 1);
  const api::Value sets = bench.data("GET", "SpStatus")["sets"];
  CHECK(sets["waiting"].integer_or_zero() + sets["readOnly"].integer_or_zero() == 0);
  map.volumes.at(2).group = 2;
  CHECK_MESSAGE(look(bench).count(critical) == 1, look(bench).all());
}

TEST_CASE("a disk that is down says why, also to who asks for it alone") {
  Bench bench;
  map::Map& map = bench.member.row;
  map.disks.at(300).up = false;
  auto report = report_of(ServiceKind::server, 3);
  report.report.news.strangers = {
      {wire::StrangerKind::unknown, 0, 0, map.disks.at(300).device, "open: No such file"}};
  bench.member.report_list = {report};
  CHECK_MESSAGE(look(bench).count("warning DISK-DOWN disk 300 on node 3 is down: /dev/nvme0n1: "
                                  "open: No such file") == 1,
                look(bench).all());
  CHECK(bench.call("GET", "DiskDescribe/300").body.find("No such file") != std::string::npos);
  map.services.at({ServiceKind::server, 3, 1}).up = false;
  CHECK(look(bench).count("SERVICE-DOWN server 1 on node 3 is down, with disks 300, 301") == 1);
  CHECK(bench.call("GET", "DiskDescribe/300").body.find("start sp-serve@1") != std::string::npos);
}

TEST_CASE("disks that are refused are named, those of a newer state together") {
  Bench bench;
  auto report = report_of(ServiceKind::server, 3);
  report.report.news.strangers = {
      {wire::StrangerKind::twice, 100, 5, "/dev/sdx", "disk 100 is in use"}};
  bench.member.report_list = {report};
  CHECK_MESSAGE(
      look(bench).count("warning DISK-REFUSED /dev/sdx on node 3, which calls itself disk "
                        "100, is refused: disk 100 is in use") == 1,
      look(bench).all());
  report.report.news.strangers.clear();
  for (const DiskId disk : {300, 301}) {
    bench.member.row.disks.at(disk).up = false;
    report.report.news.strangers.push_back({wire::StrangerKind::newer_state, disk, disk,
                                            "/dev/nvme0n1", "it has served under a newer state"});
  }
  bench.member.report_list = {report};
  const Found found = look(bench);
  CHECK_MESSAGE(found.count("newer state") == 1, found.all());
  CHECK(found.count("critical STATE-OLD disks 300, 301 are refused") == 1);
}

TEST_CASE("disks without a copy of the agreed state are warned of, also when most have one") {
  Bench bench;
  auto report = report_of(ServiceKind::server, 1);
  const auto keep = [&](uint64_t first, uint64_t second) {
    report.report.news.disks = {{.disk = 100}, {.disk = 101}};
    report.report.news.disks[0].state_index = first;
    report.report.news.disks[1].state_index = second;
    bench.member.report_list = {report, report_of(ServiceKind::server, 2)};
    return look(bench);
  };
  CHECK(keep(0, 90'001).count("warning STATE-COPY disk 100 keeps no copy of the agreed state") ==
        1);
  const uint64_t index = std::exchange(bench.member.row.index, 200'000);
  CHECK(keep(90'000, 90'001).count("disks 100, 101 keep only an old copy") == 1);
  bench.member.row.index = index;
  CHECK(keep(5, 90'001).count("disk 100 keeps only an old copy") == 1);
  auto other = report_of(ServiceKind::server, 2);
  other.report.news.disks = {{.disk = 200}, {.disk = 201}};
  for (auto& disk : other.report.news.disks) disk.state_index = 90'001;
  bench.member.report_list.push_back(other);
  CHECK_MESSAGE(look(bench).count("warning STATE-COPY") == 1, look(bench).all());
  CHECK(keep(90'000, 90'001).lines.empty());
}

TEST_CASE("disks of two fault sets are urgent, unless they hold nothing or are expected down") {
  Bench bench;
  map::Map& map = bench.member.row;
  const auto is_urgent = [&] {
    return bench.call("GET", "SpStatus").body.find(R"("urgent":true)") != std::string::npos;
  };
  for (const DiskId disk : {300, 301}) map.disks.at(disk).up = false;
  map.disks[202] = {.id = 202, .server = map.disks.at(200).server};
  CHECK_FALSE(is_urgent());
  map.disks.at(200).up = false;
  CHECK(look(bench).count("warning FAULT-SETS-DOWN 2 fault sets lack disks") == 1);
  CHECK(is_urgent());
  const int64_t now_ms = bench.member.time().now_ms;
  map.maintenance[2] = {2, "", now_ms, now_ms + 60'000};
  CHECK_FALSE(is_urgent());
  CHECK(look(bench).count("note DISK-DOWN disk 200") == 1);
  map.disk_care[202] = {202, map::Drain::on};
  map.maintenance.clear();
  CHECK(look(bench).count("warning DISK-DOWN disk 200") == 1);
  CHECK(look(bench).count("note DISK-DOWN disk 202") == 1);
}

TEST_CASE("SpFigures lists the findings that SpStatus leaves out") {
  Bench bench;
  for (DiskId id = 1000; id < 1300; ++id)
    bench.member.row.disks[id] = {.id = id, .server = {ServiceKind::server, 1, 1}};
  CHECK(look(bench).lines.size() == 200);
  CHECK(bench.data("GET", "SpFigures")["warnings"].elements().size() >= 300);
}

TEST_CASE("without a quorum the status says what the beacon knows of the others") {
  Bench bench;
  bench.member.has_lease = false;
  CHECK(look(bench).count("critical NO-QUORUM no quorum") == 1);
  const auto find = [](Code code) {
    api::Findings findings;
    mgmt::find_why_no_quorum(sample_map(), Error(code, "beacon of node 2 at 10.0.0.2:1: refused"),
                             findings);
    REQUIRE(findings.all().size() == 1);
    return findings.all().front();
  };
  CHECK(find(Code::unreachable).text ==
        "no quorum: beacon of node 2 at 10.0.0.2:1: refused; what is shown is the last that was "
        "known");
  CHECK(find(Code::unreachable).code == api::FindingCode::no_quorum);
  CHECK(find(Code::damaged).code == api::FindingCode::state_lost);
}

TEST_CASE("codes are written as people read them, and long lists are cut") {
  CHECK(api::code_text(api::FindingCode::no_quorum) == "NO-QUORUM");
  CHECK(api::some_of({"1", "2", "3"}, 2) == "1, 2, 3");
  CHECK(api::some_of({"1", "2", "3", "4"}, 2) == "1, 2 and 2 more");
}
