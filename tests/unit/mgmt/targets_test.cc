// The calls of sp-target, over the rules of the real state.
#include "api/target_words.h"
#include "target_bench.h"

using namespace sp;
using namespace sp::mgmt;
using namespace sp::mgmt::test;
using namespace std::chrono_literals;

namespace {

const std::string key32 = "DHHC-1:00:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh+KfiaR:";

std::string portal_read(std::string_view text) {
  const auto words = parse_portal(text);
  if (!words.ok()) return "wrong";
  return words->ip + " " + std::to_string(words->prefix) + " " + std::to_string(words->port);
}

Value only_export(TargetBench& bench) {
  const Value list = bench.data("GET", "SpTargetExports");
  REQUIRE(list.elements().size() == 1);
  return list.elements()[0];
}

}  // namespace

TEST_CASE("addresses are read as people write them, and nothing else is") {
  CHECK(portal_read("10.0.0.5") == "10.0.0.5 0 0");
  CHECK(portal_read("10.0.0.5:99") == "10.0.0.5 0 99");
  CHECK(portal_read("10.0.0.5/24:99") == "10.0.0.5 24 99");
  CHECK(portal_read("[FD00:0::5]/64:99") == "fd00::5 64 99");
  CHECK(portal_read("[fd00::5]:99") == "fd00::5 0 99");
  CHECK(portal_read("fd00::5:99") == "fd00::5:99 0 0");
  CHECK(portal_read("fd00::5/64") == "fd00::5 64 0");
  for (const char* text : {"", ":", "[", "[]", "host:1", "10.0.0.5:", "10.0.0.5:0", "10.0.0.5/",
                           "10.0.0.5:65536", "10.0.0.5/33", "10.0.0.5/0", "10.0.0.5:1/24",
                           "0.0.0.0", "224.0.0.1", "[fd00::5]99", "[fd00::5/64]", "10.0.0.5 "})
    CHECK_MESSAGE(portal_read(text) == "wrong", text);
  CHECK(parse_service("3.2")->instance == 2);
  for (const char* text : {"", "0", "64", "3.", "3.0", "3.7", ".1", "node3"})
    CHECK_MESSAGE(!parse_service(text).ok(), text);
}

TEST_CASE("a secret of NVMe with any wrong character is refused, and not quoted") {
  CHECK(check_nvme_secret(key32).ok());
  CHECK(check_nvme_secret(
            "DHHC-1:02:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gISIjJCUmJygpKissLS4vcSEgBQ==:")
            .ok());
  CHECK_FALSE(check_nvme_secret("DHHC-1:00:AAECAwQFBgcICQoLDA0OD4jizs4=:").ok());  // 16 bytes
  for (size_t at = 0; at < key32.size(); ++at) {
    std::string changed = key32;
    changed[at] = changed[at] == 'z' ? 'y' : 'z';
    const Status status = check_nvme_secret(changed);
    REQUIRE_FALSE(status.ok());
    CHECK(status.error().message().find("DA0O") == std::string::npos);
    CHECK_FALSE(check_nvme_secret(key32.substr(0, at)).ok());
  }
}

TEST_CASE("a group gets the port of its protocol, and is not made when an address is refused") {
  TargetBench bench;
  bench.add_group("iscsi");
  const Value portals = bench.data("GET", "SpTargetPortals");
  REQUIRE(portals.elements().size() == 3);
  CHECK(to_json(portals.elements()[2]) ==
        bench.requoted("{'address':'10.2.0.2:3260','prefix':24,'group':'iscsi','protocol':'iscsi',"
                       "'home':'2.1','homeNode':2,'holder':'2.1','holderNode':2,'fixed':false}"));
  CHECK_REFUSED(bench.refusal("SpTargetGroupAdd",
                              "{'name':'g','protocol':'nvmf','addresses':['10.3.0.1','10.2.0.1']}"),
                "objectExists", "portal 10.2.0.1:3260");
  CHECK_REFUSED(bench.refusal("SpTargetGroupAdd", "{'name':'iscsi','protocol':'nvmf'}"),
                "objectExists", "exists already");
  CHECK(bench.data("GET", "SpTargetGroups").elements().size() == 1);
  CHECK(bench.member.row.portals.size() == 3);
  bench.post("SpTargetPortalDelete", "{'address':'10.2.0.2'}");
  CHECK_FALSE(bench.member.row.portals.contains("10.2.0.2:3260"));
}

TEST_CASE("the deletion of the last portal that serves an export is announced") {
  TargetBench bench;
  bench.add_group("iscsi");
  bench.post("SpTargetExport", "{'volumes':['beta'],'allHosts':true}");
  const auto announced = [&] {
    return mentions(bench.call("GET", "SpTargetPortals"), "ifDeleted");
  };
  CHECK_FALSE(announced());
  CHECK(bench.post("SpTargetPortalDelete", "{'address':'10.2.0.2'}")["note"].is_null());
  CHECK(announced());
  CHECK(bench.post("SpTargetPortalDelete", "{'address':'10.2.0.1'}")["note"]
            .text_or_empty()
            .starts_with("without this portal, nobody serves beta"));
}

TEST_CASE("no list has a secret, and a user without one is refused") {
  TargetBench bench;
  CHECK_REFUSED(bench.refusal("SpTargetHostAdd", "{'name':'iqn.x:A','user':'u'}"), "invalidParam",
                "without a secret");
  CHECK_REFUSED(bench.refusal("SpTargetHostAdd", "{'name':'nqn.x:a','secret':'DHHC-1:00:AAAA:'}"),
                "invalidParam", "32, 48 or 64");
  bench.post("SpTargetHostAdd", "{'name':'nqn.x:a','secret':'" + key32 + "'}");
  bench.post("SpTargetHostAdd", "{'name':'iqn.x:A','user':'u','secret':'DA0O-host'}");
  bench.post("SpTargetHostUpdate", "{'name':'iqn.x:a','targetUser':'t','targetSecret':'DA0O-t'}");
  for (const char* list : {"SpTargetHosts", "iSCSIConfig", "SpStatus"})
    CHECK_FALSE(mentions(bench.call("GET", list), "DA0O"));
  const auto proves = [&] {
    return bench.data("GET", "SpTargetHosts").elements().at(0)["authentication"].text_or_empty();
  };
  CHECK(proves() == "both");
  bench.post("SpTargetHostUpdate", "{'name':'iqn.x:A','targetUser':'','targetSecret':''}");
  CHECK(proves() == "host");
}

TEST_CASE("the group of an export may be left out where only one fits") {
  TargetBench bench;
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta']}"), "objectDoesNotExist",
                "add-group");
  bench.add_group("nvmf");
  bench.add_group("iscsi");
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta'],'allHosts':true}"),
                "invalidParam", "iscsi, nvmf");
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta'],'hosts':['nqn.x:a']}"),
                "objectDoesNotExist", "add-host");
  bench.post("SpTargetHostAdd", "{'name':'nqn.x:a'}");
  bench.post("SpTargetExport", "{'volumes':['beta'],'hosts':['nqn.x:a']}");
  bench.post("SpTargetExport", "{'volumes':['beta'],'allHosts':true}");
  bench.member.row.reservations[2] = {2, 1, 1, 3, "a", {{"a", 1}, {"b", 2}}};
  const Value row = only_export(bench);
  CHECK(row["name"].text_or_empty() == map::subsystem_name(bench.member.row, "nvmf"));
  CHECK(row["number"].integer_or_zero() == 1);
  CHECK(row["uuid"].text_or_empty() == "deadbeef-1234-8056-8078-000000000002");
  CHECK(to_json(row["addresses"]) == R"(["10.1.0.1:4420","10.1.0.2:4420"])");
  CHECK(row["reservation"].text_or_empty() == "write-exclusive-registrants");
  CHECK(row["registrants"].integer_or_zero() == 2);
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta'],'readOnly':true}"),
                "operationRefused", "all of its hosts");
}

TEST_CASE("the physical block of an export stays, and changes for its hosts by force only") {
  TargetBench bench;
  bench.add_group("iscsi");
  const auto after = [&bench](const std::string& members) {
    bench.post("SpTargetExport", "{'volumes':['beta']" + members + "}");
    return only_export(bench)["physicalBlock"].integer_or_zero();
  };
  CHECK(after("") == 4096);
  CHECK(after(",'physicalBlock':512") == 512);
  CHECK(after(",'allHosts':true") == 512);
  CHECK(after(",'physicalBlock':512") == 512);
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta'],'physicalBlock':4096}"),
                "operationRefused", "blocks of 512 bytes");
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta'],'physicalBlock':1024}"),
                "invalidParam", "512 or 4096");
  CHECK(after(",'physicalBlock':4096,'force':true") == 4096);
}

TEST_CASE("an export is answered when its owner serves it, and holds up nobody meanwhile") {
  TargetBench bench;
  bench.add_group("nvmf");
  bench.services_follow = false;
  const auto answer = bench.start("POST", "SpTargetExport", R"({"volumes":["beta"]})");
  const auto again = bench.start("POST", "SpTargetMove/beta", R"({"node":1})");
  const auto same = bench.start("POST", "SpTargetMove/beta", R"({"node":1})");  // no command
  bench.settle();
  const io::Instant before = bench.host.host().clock.now();
  bench.post("VolumeUpdate/alpha", "{'tags':{'a':'b'}}");
  CHECK(bench.host.host().clock.now() - before < 1s);
  bench.world.run_for(5s);
  CHECK_FALSE(answer->has_value());
  bench.report();
  bench.world.run_for(100ms);
  REQUIRE((answer->has_value() && again->has_value() && same->has_value()));
  CHECK(mentions(**answer, R"("serving":true)"));

  const auto never = bench.start("POST", "SpTargetMove/beta");
  bench.world.run_for(11s);
  REQUIRE(never->has_value());
  CHECK(mentions(**never, R"("owner":"2.1","node":2,"serving":false)"));
}

TEST_CASE("a move is refused if the service finds that it cannot open its portal") {
  TargetBench bench;
  bench.member.row.cluster.feature_level = map::level_of_reach;
  bench.add_group("iscsi");
  bench.post("SpTargetExport", "{'volumes':['beta'],'allHosts':true}");
  bench.post("SpTargetMove/beta", "{'node':1}");
  const auto pins = bench.member.row.buckets;
  const ClientId second = map::target_client(map::Protocol::iscsi, 2);
  bench.news[second].troubles = {{"its port is taken"}};
  const auto answer = bench.start("POST", "SpTargetMove/beta", R"({"node":2})");
  bench.world.run_for(2s);
  SUBCASE("the export goes back") {
    REQUIRE(apply_really(bench.member.row, map::NoteReach{second, 7, "10.2.0.2:3260"}).ok());
    bench.member.changed();
    bench.world.run_for(1s);
    REQUIRE(answer->has_value());
    CHECK(mentions(**answer, "cannot move to iscsi 2.1: its port is taken"));
    for (const auto& [name, bucket] : pins)
      CHECK(bench.member.row.buckets.at(name).pairs == bucket.pairs);
  }
  SUBCASE("the trouble moves nothing") {
    bench.world.run_for(4s);
    REQUIRE(answer->has_value());
    CHECK(mentions(**answer, R"("owner":"2.1","node":2,"serving":true)"));
  }
}

TEST_CASE("an export of several volumes stops at the first refusal, and says what was done") {
  TargetBench bench;
  bench.add_group("iscsi");
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta','gamma']}"),
                "objectDoesNotExist", "gamma");
  CHECK(bench.member.row.exports.empty());
  CHECK_REFUSED(bench.refusal("SpTargetExport", "{'volumes':['beta','alpha']}"), "operationRefused",
                "what came before it was done");
  bench.post("SpTargetExport", "{'volumes':['beta','alpha'],'force':true}");
  CHECK(bench.member.row.attachment(1, 2) == nullptr);
  CHECK(bench.member.confirmed.back() == bench.member.row.index);

  for (const std::string volume : {"alpha", "beta"})
    bench.post("SpTargetMove/" + volume, "{'node':2}");
  CHECK(bench.data("GET", "SpTargetBalance").elements().size() == 1);
  CHECK(bench.post("SpTargetBalance")["moves"].elements().at(0)["to"].text_or_empty() == "1.1");
  CHECK(bench.data("GET", "SpTargetBalance").elements().empty());
}

TEST_CASE("a volume is not taken from a host that is connected, unless by force") {
  TargetBench bench;
  const bool nvme = [] {
    bool chosen = false;
    SUBCASE("NVMe") { chosen = true; }
    SUBCASE("iSCSI") {}
    return chosen;
  }();
  bench.add_group(nvme ? "nvmf" : "iscsi");
  const std::string busy = nvme ? "nqn.x:busy" : "iqn.x:busy", idle = nvme ? "nqn.x:i" : "iqn.x:i";
  for (const std::string& name : {busy, idle}) {
    bench.post("SpTargetHostAdd", "{'name':'" + name + "'}");
    bench.post("SpTargetExport", "{'volumes':['beta'],'hosts':['" + name + "'],'allHosts':true}");
  }
  const ClientId owner = map::owner_of(bench.member.row, 2);
  bench.news[owner].sessions = {{busy, "10.9.0.1:5", nvme ? "10.1.0.1:4420" : "10.2.0.1:3260",
                                 nvme ? VolumeId{0} : VolumeId{2}, 1, nvme ? 3u : 1u}};
  bench.report();
  CHECK_REFUSED(bench.refusal("SpTargetUnexport", "{'volumes':['beta']}"), "operationRefused",
                busy);
  bench.post("SpTargetUnexport", "{'volumes':['beta'],'allHosts':true,'hosts':['" + idle + "']}");
  CHECK_REFUSED(bench.refusal("SpTargetUnexport", "{'volumes':['beta'],'hosts':['" + busy + "']}"),
                "operationRefused", "10.9.0.1:5");
  CHECK(to_json(only_export(bench)["hosts"]) == "[\"" + busy + "\"]");
  bench.post("SpTargetUnexport", "{'volumes':['beta'],'force':true}");
  CHECK(bench.member.row.attachment(2, owner) == nullptr);
  CHECK(bench.member.confirmed.back() == bench.member.row.index);

  // One that has just logged out is gone with the next report.
  bench.post("SpTargetExport", "{'volumes':['beta'],'allHosts':true}");
  const auto answer = bench.start("POST", "SpTargetUnexport", R"({"volumes":["beta"]})");
  bench.world.run_for(500ms);
  bench.news.clear();
  bench.report();
  bench.world.run_for(500ms);
  REQUIRE(answer->has_value());
  CHECK((*answer)->status == 200);
}

TEST_CASE("unexport leaves a share alone") {
  TargetBench bench;
  REQUIRE(apply_really(bench.member.row, map::PutShare{{2, "home", "10.5.0.1", 24, "10.0.0.0/8"}})
              .ok());
  CHECK_REFUSED(bench.refusal("SpTargetUnexport", "{'volumes':['beta'],'force':true}"),
                "operationRefused", "share 'home'");
  CHECK_REFUSED(bench.refusal("VolumeDelete/beta"), "operationRefused", "sp-share delete home");
  CHECK(mentions(bench.call("GET", "SpStatus"), "nobody serves the share home"));
}

TEST_CASE("what would take an exported volume names the export, with or without an owner") {
  TargetBench bench;
  bench.add_group("nvmf");
  bench.post("VolumeSnapshot/beta", "{'name':'shot','deleteAfter':60}");
  bench.post("SpTargetExport", "{'volumes':['beta','shot'],'allHosts':true}");
  for (const bool owned : {true, false}) {
    if (!owned)
      for (const NodeId node : {1, 2}) bench.stop(map::Protocol::nvmf, node);
    const size_t commands = bench.member.commands.size();
    for (const auto& call : std::vector<std::pair<std::string, std::string>>{
             {"VolumeDelete/beta", ""},
             {"VolumeDelete/beta", "{'onAttached':'detachForce'}"},
             {"VolumeFreeze/beta", ""},
             {"VolumeRevert/beta", "{'toSnapshot':'shot'}"},
             {"SnapshotDelete/shot", ""},
             {"VolumesReassign", "[{'volume':'beta','rw':[1],'force':true}]"},
             {"VolumesReassign", "[{'volume':'beta','detach':'all'}]"}}) {
      bench.careful = true;
      CHECK_REFUSED(bench.refusal(call.first, call.second), "operationRefused", "group 'nvmf'");
      bench.careful = false;
      CHECK_REFUSED(bench.refusal(call.first, call.second), "busy", "sp-target unexport");
    }
    bench.world.run_for(2min);
    CHECK(bench.member.commands.size() == commands);  // nor is the snapshot deleted for its date
    // What VolumeCare and sp-dr go by.
    const Value attached = bench.data("GET", "SpAttachmentsList");
    REQUIRE(attached.elements().size() == 3);
    CHECK(attached.elements()[2]["volume"].text_or_empty() == "shot");
    CHECK(attached.elements()[2]["rights"].text_or_empty() == "ro");
    CHECK(attached.elements()[2]["state"].text_or_empty() == (owned ? "ready" : "unserved"));
  }
  bench.post("SpTargetUnexport", "{'volumes':['shot']}");
  bench.world.run_for(5s);
  CHECK(bench.member.named("shot") == 0);
}

TEST_CASE("sp-status tells how the services of a group go, one after the other") {
  TargetBench bench;
  bench.add_group("nvmf");
  bench.post("SpTargetExport", "{'volumes':['beta'],'allHosts':true}");
  const auto found = [&] {
    const Value status = bench.data("GET", "SpStatus");
    std::string text =
        status["targets"]["up"].text_or_empty() + " of " + status["targets"]["all"].text_or_empty();
    for (const Value& one : status["warnings"].elements())
      if (const std::string code = one["code"].text_or_empty();
          !code.starts_with("COPIES") && !code.starts_with("SCRUB") && code != "NOT-HARDENED")
        text += ", " + one["severity"].text_or_empty() + " " + code;
    return text;
  };
  CHECK(found() == "2 of 2");
  bench.news[map::target_client(map::Protocol::nvmf, 2)].troubles = {{"cannot listen"}};
  bench.report();
  CHECK(found() == "2 of 2, warning TARGET-TROUBLE");
  CHECK(mentions(bench.call("GET", "SpStatus"), "nvmf 2.1: cannot listen"));
  bench.news[map::target_client(map::Protocol::nvmf, 2)].troubles.clear();
  bench.report();
  CHECK(found() == "2 of 2");
  bench.stop(map::Protocol::iscsi, 1);  // it has no portal, and is missed by nobody
  bench.stop(map::Protocol::nvmf, 2);
  CHECK(found() == "1 of 2, warning SERVICE-DOWN, warning TARGET-ALONE");
  bench.stop(map::Protocol::nvmf, 1);
  CHECK(found() ==
        "0 of 2, critical EXPORT-UNSERVED, warning SERVICE-DOWN, warning SERVICE-DOWN, "
        "warning PORTAL-DOWN");
}

TEST_CASE("an export stops with its node only when no other one can take it") {
  TargetBench bench;
  bench.add_group("nvmf");
  bench.post("SpTargetExport", "{'volumes':['beta'],'allHosts':true}");
  bench.post("SpTargetMove/beta", "{'node':1}");
  const auto attached = [&] { return to_json(bench.data("GET", "SpNodeCheckStop/1")["attached"]); };
  CHECK(attached() == "[]");
  bench.member.row.maintenance[2] = {2, "fan", 0, INT64_MAX};
  CHECK(attached() == R"(["beta"])");
  bench.member.row.maintenance.clear();
  bench.stop(map::Protocol::nvmf, 2);
  CHECK(attached() == R"(["beta"])");
}
