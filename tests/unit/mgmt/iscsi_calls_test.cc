// The iSCSI calls as the driver of a cloud makes them, over the rules of the real state.
#include "schema.h"
#include "target_bench.h"

using namespace sp;
using namespace sp::mgmt;
using namespace sp::mgmt::test;
using namespace std::chrono_literals;

namespace {

std::string list_of(const std::string& commands) { return "{'commands':[" + commands + "]}"; }
std::string initiator(const std::string& name) {
  return "{'createInitiator':{'name':'" + name +
         "','username':'','secret':''}},"
         "{'initiatorAddNetwork':{'initiator':'" +
         name + "','net':'0.0.0.0/0'}}";
}
std::string of_target(const std::string& verb, const std::string& volume = "beta") {
  return "{'" + verb + "':{'volumeName':'" + volume + "'}}";
}
std::string of_export(const std::string& verb, const std::string& host,
                      const std::string& volume = "beta") {
  return "{'" + verb + "':{'initiator':'" + host + "','portalGroup':'san','volumeName':'" + volume +
         "'}}";
}

const std::string portal_group =
    "{'setBaseName':{'name':'iqn.2026-01.com.example'}},{'createPortalGroup':{'name':'san'}},"
    "{'portalGroupAddNetwork':{'portalGroup':'san','net':'10.2.0.10/24'}},"
    "{'createPortal':{'portalGroup':'san','controller':66,'ip':'10.2.0.2','port':null},"
    "'export':null}";

struct CloudBench : TargetBench {
  CloudBench() {
    careful = false;
    second = start_target(member.row, map::Protocol::iscsi, 2, 2);
    change(portal_group);
  }
  void change(const std::string& commands) {
    CHECK(differs(post("iSCSIConfig", list_of(commands)), "ApiOk") == "");
  }
  std::string refused(const std::string& commands) {
    return refusal("iSCSIConfig", list_of(commands));
  }
  std::string config(const char* part) {
    const Value all = data("GET", "iSCSIConfig");
    CHECK(differs(all, "iSCSIConfig") == "");
    std::string text = to_json(all["iscsi"][part]);
    std::ranges::replace(text, '"', '\'');
    return text;
  }
  ClientId second = 0;
};

}  // namespace

TEST_CASE("a cloud connects a volume to two hosts, takes it from both, and deletes it") {
  CloudBench bench;
  CHECK(bench.config("portalGroups") ==
        "{'1':{'name':'san','networks':[{'address':'10.2.0.10','prefix':24}],"
        "'portals':[{'controller':66,'ip':'10.2.0.2','port':'3260'}]}}");
  bench.change(initiator("iqn.x:a") + "," + initiator("iqn.x:b"));
  bench.change(of_target("createTarget"));
  const std::string target = "{'2':{'name':'iqn.2026-01.com.example:beta','volume':'beta',";
  CHECK(bench.config("targets") == target + "'currentControllerId':65535}}");
  for (const char* host : {"iqn.x:a", "iqn.x:b"}) bench.change(of_export("export", host));
  CHECK(bench.config("targets") == target + "'currentControllerId':66}}");

  bench.change(of_export("exportDelete", "iqn.x:b"));
  CHECK(bench.config("initiators") ==
        "{'0':{'name':'iqn.x:a','username':'','secret':'','nets':['0.0.0.0/0'],"
        "'exports':[{'portalGroup':'san','target':'iqn.2026-01.com.example:beta'}]},"
        "'1':{'name':'iqn.x:b','username':'','secret':'','nets':['0.0.0.0/0'],'exports':[]}}");
  CHECK_REFUSED(bench.refused(of_target("deleteTarget")), "invalidParam", "still exported");
  bench.change(of_export("exportDelete", "iqn.x:a"));
  CHECK_REFUSED(bench.refused(of_export("exportDelete", "iqn.x:a")), "objectDoesNotExist", "beta");
  bench.change(of_target("deleteTarget"));
  CHECK(bench.member.confirmed.back() == bench.member.row.index);
  CHECK_REFUSED(bench.refused(of_target("deleteTarget")), "objectDoesNotExist", "beta");
  bench.post("VolumesReassign", "[{'volume':'beta','detach':'all'}]");
  bench.post("VolumeDelete/beta");
  bench.change(
      "{'deleteInitiator':{'name':'iqn.x:a'}},{'deletePortal':{'ip':'10.2.0.2'}},"
      "{'deletePortalGroup':{'name':'san'}}");
  CHECK(bench.config("portalGroups") == "{}");
}

TEST_CASE("workers that ask for the same side by side both succeed") {
  CloudBench bench;
  const std::string all =
      bench.requoted(list_of(portal_group + "," + initiator("iqn.x:a") + "," +
                             of_target("createTarget") + "," + of_export("export", "iqn.x:A")));
  const auto one = bench.start("POST", "iSCSIConfig", all),
             other = bench.start("POST", "iSCSIConfig", all);
  bench.world.run_for(1s);
  REQUIRE((one->has_value() && other->has_value()));
  CHECK_MESSAGE((*one)->status == 200, (*one)->body);
  CHECK_MESSAGE((*other)->status == 200, (*other)->body);
  CHECK_REFUSED(bench.refused("{'createInitiator':{'name':'iqn.x:a','username':'u','secret':'s'}}"),
                "objectExists", "iqn.x:a");
  CHECK_REFUSED(
      bench.refused("{'createPortal':{'portalGroup':'san','controller':1,'ip':'10.2.0.2'}}"),
      "objectExists", "10.2.0.2:3260");
}

TEST_CASE("a target is not deleted under a host that another worker has just given it to") {
  CloudBench bench;
  bench.change(initiator("iqn.x:a") + "," + of_target("createTarget"));
  bench.member.hold_commands = true;
  const auto given =
      bench.start("POST", "iSCSIConfig", bench.requoted(list_of(of_export("export", "iqn.x:a"))));
  const auto deleted =
      bench.start("POST", "iSCSIConfig", bench.requoted(list_of(of_target("deleteTarget"))));
  bench.settle();
  bench.member.hold_commands = false;
  bench.member.release();
  bench.world.run_for(1s);
  REQUIRE((given->has_value() && deleted->has_value()));
  CHECK((*given)->status == 200);
  CHECK(mentions(**deleted, "invalidParam"));
  CHECK(bench.member.row.exports.contains(2));
}

TEST_CASE("a list with a malformed command does nothing, and a refused one is named") {
  CloudBench bench;
  const size_t before = bench.member.commands.size();
  for (const std::string wrong :
       {"{}", "7", "{'frob':{}}", "{'createTarget':{}}", "{'createTarget':{'volumeName':1}}",
        "{'createTarget':{'volumeName':'beta','ip':'x'}}",
        "{'createTarget':{'volumeName':'beta'},'deleteTarget':{'volumeName':'beta'}}"})
    CHECK_REFUSED(bench.refused(of_target("createTarget") + "," + wrong), "invalidParam",
                  "command 1");
  CHECK_REFUSED(bench.refusal("iSCSIConfig", "{}"), "invalidParam", "commands");
  for (const std::string id : {"64", "385"})
    CHECK_REFUSED(
        bench.refused("{'createPortal':{'portalGroup':'san','ip':'10.2.0.3','controller':" + id +
                      "}}"),
        "invalidParam", "K from 1 to 6");
  CHECK(bench.member.commands.size() == before);
  CHECK_REFUSED(bench.refused(of_target("createTarget") + "," + of_target("createTarget", "alpha")),
                "operationRefused", "command 1 (createTarget): volume 'alpha' is attached");
  CHECK(bench.member.row.exports.size() == 1);
}

TEST_CASE("a snapshot is exported read-only") {
  CloudBench bench;
  bench.post("VolumeSnapshot/beta", "{'name':'beta@1'}");
  bench.change(initiator("iqn.x:a") + "," + of_target("createTarget", "beta@1") + "," +
               of_export("export", "iqn.x:a", "beta@1"));
  const map::Attachment* const row =
      bench.member.row.attachment(bench.member.named("beta@1"), bench.second);
  REQUIRE(row != nullptr);
  CHECK(row->rights == map::Rights::read_only);
}

TEST_CASE("the iSCSI calls neither see nor touch what is of NVMe") {
  CloudBench bench;
  bench.add_group("nvmf");
  bench.post("SpTargetHostAdd", "{'name':'nqn.x:a'}");
  bench.post("SpTargetExport", "{'volumes':['beta'],'group':'nvmf'}");
  CHECK(bench.config("targets") + bench.config("initiators") == "{}{}");
  for (const std::string& command :
       std::vector<std::string>{of_target("deleteTarget"), "{'deletePortalGroup':{'name':'nvmf'}}",
                                "{'deleteInitiator':{'name':'nqn.x:a'}}",
                                "{'deletePortal':{'ip':'10.1.0.1','port':4420}}"})
    CHECK_REFUSED(bench.refused(command), "objectDoesNotExist", "does not exist");
  CHECK_REFUSED(bench.refused(of_target("createTarget")), "operationRefused", "group 'nvmf'");
}

TEST_CASE("sessions, interfaces and services are listed by their controllers") {
  CloudBench bench;
  bench.change(of_target("createTarget"));
  bench.news[bench.second].sessions = {{"iqn.x:a", "[fd00::9]:5", "10.2.0.2:3260", 2, 7, 1}};
  bench.news[map::target_client(map::Protocol::nvmf, 2)].sessions = {{"nqn.x:a"}};
  bench.report();
  const Value all = bench.data("GET", "iSCSISessionsInfo");
  CHECK(differs(all, "iSCSISessionsInfo") == "");
  REQUIRE(all["sessions"].elements().size() == 1);
  const Value& session = all["sessions"].elements()[0];
  CHECK(session["controllerId"].integer_or_zero() == 66);
  CHECK(session["target"].text_or_empty() == "iqn.2026-01.com.example:beta");
  CHECK(session["tcp"]["initiatorIP"].text_or_empty() == "fd00::9");
  CHECK(bench.data("GET", "iSCSISessionsInfo", R"({"controllerIds":[2]})")["sessions"]
            .elements()
            .empty());
  CHECK(bench.data("GET", "SpTargetSessions").elements().size() == 2);

  const Value interfaces = bench.data("GET", "iSCSInterfacesInfo", R"({"controllerIds":[66]})");
  CHECK(differs(interfaces, "iSCSIControllersInfo") == "");
  REQUIRE(interfaces["controllers"].elements().size() == 1);
  CHECK(interfaces["controllers"].elements()[0]["interfaces"].elements().size() == 2);
  const Value services = bench.data("GET", "ServicesList");
  CHECK(differs(services, "ClusterStatus") == "");
  CHECK(services["iscsiTargets"].members().size() == 3);
  CHECK(services["iscsiTargets"]["66"]["nodeId"].integer_or_zero() == 2);
}
