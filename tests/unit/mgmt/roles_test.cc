// Every call of the API with every role, and with a tenant that asks for what another one has.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/calls/usage_history.h"
#include "mgmt/service/dispatch.h"
#include "token_bench.h"

namespace sp::mgmt::test {
namespace {

// These lists repeat the rows on purpose. To open a call to drivers, tenants or hosts, add it here.
constexpr std::string_view calls_of_hosts =
    "SpWhoAmI VolumesList Volume VolumeDescribe VolumeGetInfo SnapshotsList Snapshot "
    "SnapshotDescribe SnapshotGetInfo AttachmentsList SpAttachmentsList VolumesReassign "
    "VolumesReassignWait ClientConfigWait ServicesList DisksList VolumeTemplatesStatus "
    "SpIncomingSpace";
constexpr std::string_view more_of_tenants =
    "SpWorkersList SpWorkerJoin SpWorkerRemove "
    "SpTenantsList SpVolumesDeleted SpVolumeUndelete VolumeCreate VolumeUpdate VolumeDelete "
    "SpTargetGroups SpTargetHosts SpTargetExports SpTargetExport SpTargetUnexport VolumeSnapshot "
    "VolumesGroupSnapshot VolumeFreeze SnapshotUpdate SnapshotDelete SnapshotDeleteById "
    "VolumeRevert SpVolumesPage SpVolumeOverview VolumeTemplatesList "
    "VolumeTemplateDescribe SpVolumesStored SpTenantUsage "
    "VolumeAcquire SpSeries VolumesAndSnapshotsList VolumesSpace SnapshotsSpace VolumesGetStatus "
    "VolumesGetStatusQuick VolumeListSnapshots SpVolumeBlank SpSnapshotRanges";
constexpr std::string_view more_of_drivers =
    "SpVolumeMove SpVolumeMoveCancel VolumeRebase SpPointHold SnapshotFromRemote VolumeFromRemote "
    "VolumeUpdateVag SnapshotUpdateVag SnapshotRebase VolumeBackup VolumesGroupBackup "
    "SnapshotExport SnapshotUnexport VolumeExport VolumeMoveToRemote SnapshotMoveToRemote KV "
    "iSCSIConfig";
constexpr std::string_view some_of_admins =
    "SpOutdatedAccept SpDefinitionWrite SpDefinitionRead "
    "SpStateSave SpPurge SpSnapshotRedate DiskIgnore VolumeAbandonDisk LocationAdd RemoteBridgeAdd "
    "SpAudit SpAuditVerify SpSecretsSeal SpSecretKeys SpSecretKeyRecover SpPointRevert "
    "SpServerForget SpNodeAdd SpNodeRemove SpFeatureLevelRaise SpTokensList SpTokenCreate "
    "SpTokenUpdate "
    "SpTokenRotate SpTokenRevoke SpTenantCreate SpTenantUpdate SpTenantDelete SpVolumeSetTenant";

bool is_among(std::string_view list, const Call& call) {
  return std::ranges::count(map::listed_words(list), call.path.substr(0, call.path.find('/'))) > 0;
}

bool is_expected_to_pass(const Call& call, Role role, bool has_tenant) {
  if (role == Role::admin) return true;
  if (role == Role::host) return is_among(calls_of_hosts, call);
  if (is_among(some_of_admins, call) || (role == Role::viewer && call.method != "GET"))
    return false;
  const bool is_of_tenants = is_among(calls_of_hosts, call) || is_among(more_of_tenants, call);
  if (has_tenant || is_of_tenants) return is_of_tenants;
  if (role == Role::volumes && call.method != "GET") return is_among(more_of_drivers, call);
  return role >= call.rule.least_role;
}

std::string with_all_replaced(std::string text, const std::string& from, const std::string& to) {
  for (size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  return text;
}

std::string line_of(const Call& call, const std::string& argument) {
  std::string path(call.path);
  for (size_t at = path.find('{'); at != std::string::npos; at = path.find('{'))
    path.replace(at, path.find('}') - at + 1, argument);
  return std::string(call.method) + " " + path;
}

// All names of tenant "theirs" contain that word. Tenant "mine" is as close to it as can be.
struct Neighbours : TokenBench {
  Neighbours() {
    agree(state::test::put_template("theirs-template"));
    activate_sets();
    done(first, "POST SpTargetGroupAdd", "{'name':'san','protocol':'iscsi'}");
    done(first, "POST SpTargetHostAdd", "{'name':'iqn.2026-01.a:theirs'}");
    done(first, "POST SpTargetHostAdd", "{'name':'iqn.2026-01.a:mine'}");
    const std::string theirs =
        tenant("theirs", ",'prefix':'theirs-','nodes':'all','hosts':['iqn.2026-01.a:theirs']");
    for (const char* name : {"theirs-free", "theirs-used", "theirs-out", "theirs-gone"})
      done(theirs, "POST VolumeCreate", volume(name, ",'tags':{'theirs':'theirs'}"));
    done(theirs, "POST VolumeSnapshot/theirs-free", "{'name':'theirs-shot'}");
    done(theirs, "POST VolumesReassign", "[{'volume':'theirs-used','rw':[2]}]");
    done(theirs, "POST SpTargetExport",
         "{'volumes':['theirs-out'],'hosts':['iqn.2026-01.a:theirs']}");
    done(theirs, "POST VolumeDelete/theirs-gone");
    done(first, "POST VolumeSnapshot/theirs-free", "{'name':'image'}");
    done(first, "POST SpVolumeSetTenant/image", "{'tenant':''}");
    mine = tenant("mine",
                  ",'prefix':'mine-','nodes':'all','templates':['t'],'images':['image'],'hosts':['"
                  "iqn.2026-01.a:mine']");
    done(first, "POST VolumeCreate",
         "{'name':'mine-clone','parent':'theirs-shot','tenant':'mine'}");
    done(mine, "POST VolumeSnapshot/mine-clone", "{'name':'mine-shot'}");
    done(first, "POST VolumeSnapshot/mine-clone", "{'name':'theirs-taken'}");
    done(first, "POST SpVolumeSetTenant/theirs-taken", "{'tenant':'theirs'}");
    hypervisor = token("hypervisor", "'role':'host','node':3,'tenant':'mine'");
  }
  std::string mine, hypervisor;
};

// Each place where a request can name something; X is the name.
constexpr const char* naming_bodies[] = {
    "{'name':'mine-new','parent':'X'}",
    "{'name':'mine-new','baseOn':'X'}",
    "{'template':'X','size':4096}",
    "{'toSnapshot':'X'}",
    "{'volumes':[{'volume':'X'}]}",
    "{'volumes':['X'],'hosts':['iqn.2026-01.a:mine']}",
    "{'volumes':['mine-clone'],'hosts':['X']}",
    "[{'volume':'X','rw':[3]}]",
    "[{'volume':'X','detach':'all','force':true}]",
    "[{'snapshot':'X','ro':[3]}]",
    "{'what':'volume.iops','of':'X'}",
};

// The answer about what the other tenant has must be the answer about what nobody has.
void check_as_absent(Neighbours& bench, const std::string& token, const std::string& line,
                     const std::string& json, const std::string& name, const std::string& absent) {
  const auto answer_about = [&](const std::string& asked) {
    const Request request = TokenBench::request_of(
        token, with_all_replaced(line, "/X", "/" + asked), with_all_replaced(json, "X", asked));
    return to_json(bench.answer(request));
  };
  const std::string about_absent = answer_about(absent);
  CHECK_MESSAGE(about_absent.find("theirs") == std::string::npos, line, json, about_absent);
  CHECK_MESSAGE(answer_about(name) == with_all_replaced(about_absent, absent, name), line, json);
}

}  // namespace

TEST_CASE("every call has a rule, and every role gets exactly its calls") {
  TokenBench bench;
  bench.tenant("acme", ",'nodes':'all'");
  for (const Call& call : calls())
    REQUIRE_MESSAGE(call.rule.least_role.has_value(), "no needs() in the row of ",
                    std::string(call.path));
  for (const Role role : {Role::host, Role::viewer, Role::volumes, Role::operator_, Role::admin}) {
    for (const bool has_tenant : {false, true}) {
      if (has_tenant && role > Role::volumes) continue;
      const std::string members =
          fmt::format("'role':'{}'{}{}", role_word(role), role == Role::host ? ",'node':3" : "",
                      has_tenant ? ",'tenant':'acme'" : "");
      const std::string token =
          bench.token(fmt::format("{}-{}", role_word(role), has_tenant), members);
      size_t passed = 0;
      for (const Call& call : calls()) {
        const std::string line = line_of(call, "nothing");
        const size_t proposed = bench.member.commands.size();
        const std::string outcome = bench.outcome(token, line, "{'what':'volume.iops'}");
        INFO(members, " ", line, ": ", outcome);
        CHECK(outcome != "notAuthorized");
        CHECK((outcome != "forbidden") == is_expected_to_pass(call, role, has_tenant));
        if (outcome == "forbidden")
          CHECK(bench.member.commands.size() == proposed);
        else
          ++passed;
      }
      CHECK(bench.done(token, "GET SpWhoAmI")["calls"].elements().size() == passed);
    }
  }
  for (const Call& call : calls()) CHECK(bench.outcome("", line_of(call, "x")) == "notAuthorized");
}

TEST_CASE("in every call, what another tenant has does not exist") {
  Neighbours bench;
  const ClusterId cluster = bench.member.row.cluster.id;
  std::map<std::string, std::string> absent_by_name;
  for (const char* name : {"theirs-free", "theirs-used", "theirs-out", "theirs-gone", "theirs-shot",
                           "theirs-template", "iqn.2026-01.a:theirs"})
    absent_by_name[name] = with_all_replaced(name, "theirs", "nobody");
  for (const auto& [id, row] : bench.member.row.volumes) {
    if (row.tenant != "theirs") continue;
    absent_by_name["~" + global_id(cluster, id)] = "~" + global_id(cluster, 9999);
    absent_by_name[global_id(cluster, id)] = global_id(cluster, 9999);
  }
  const size_t proposed = bench.member.commands.size();
  for (const Call& call : calls()) {
    for (const std::string& token : {bench.mine, bench.hypervisor}) {
      for (const auto& [name, absent] : absent_by_name) {
        check_as_absent(bench, token, line_of(call, "X"), "", name, absent);
        if (call.rule.scope == Scope::cluster) continue;
        for (const char* json : naming_bodies)
          check_as_absent(bench, token, line_of(call, "mine-clone"), json, name, absent);
      }
    }
  }
  CHECK(bench.member.commands.size() == proposed);
}

TEST_CASE("no answer about a tenant's own volumes names another tenant's") {
  Neighbours bench;
  bench.api->core().shared<UsageHistory>().report = [](const api::SpTenantUsage& asked) {
    return Task<Result<std::string>>::from_callback(
        [&asked](auto done) { done(Json().text(asked.name).take()); });
  };
  for (const Call& call : calls()) {
    if (call.method != "GET" || call.rule.scope == Scope::cluster) continue;
    size_t answered = 0;
    for (const char* own : {"mine-clone", "mine-shot", "image", "t", "3"}) {
      const char* json = "";
      if (call.path == "SpSeries") json = "{'what':'volume.iops','of':'mine-clone'}";
      if (call.name() == "SpSnapshotRanges") json = "{'start':1099511627776}";  // needs no server
      const Value answer =
          bench.answer(TokenBench::request_of(bench.mine, line_of(call, own), json));
      CHECK_MESSAGE(to_json(answer).find("theirs") == std::string::npos, line_of(call, own));
      if (answer["error"].is_null()) ++answered;
    }
    CHECK_MESSAGE(answered > 0, std::string(call.path));
  }
  CHECK(bench.done(bench.mine, "GET SnapshotsList").elements().size() == 2);
  CHECK(to_json(bench.done(bench.first, "GET Volume/mine-clone")).find("theirs") !=
        std::string::npos);
  CHECK(bench.outcome(bench.mine, "GET SpSeries", "{'what':'volumes.slowest'}") == "forbidden");
  CHECK(bench.done(bench.mine, "GET SpTenantUsage").text_or_empty() == "mine");
  CHECK(bench.outcome(bench.mine, "GET SpTenantUsage", "{'name':'theirs'}") == "forbidden");
}

TEST_CASE("a tenant clones an image, and changes it by no call") {
  Neighbours bench;
  const size_t proposed = bench.member.commands.size();
  for (const Call& call : calls())
    for (const char* json : {"", "{'rename':'mine-x'}", "{'deleteAfter':1}",
                             "{'volumes':['image']}", "[{'snapshot':'image','detach':'all'}]"})
      bench.outcome(bench.mine, line_of(call, "image"), json);
  CHECK(bench.member.commands.size() == proposed);
  bench.done(bench.mine, "POST VolumeCreate", "{'name':'mine-new','parent':'image'}");
  CHECK(bench.row("mine-new").tenant == "mine");
  CHECK(bench.outcome(bench.mine, "POST SpTargetExport",
                      "{'volumes':['mine-new'],'allHosts':true}") == "forbidden");
}

TEST_CASE("a hypervisor sees what is attached to it, and attaches only what it was given") {
  TokenBench bench;
  for (const char* name : {"here", "there", "free", "given"})
    bench.done(bench.first, "POST VolumeCreate", TokenBench::volume(name));
  bench.done(bench.first, "POST VolumesReassign",
             "[{'volume':'here','ro':[3]},{'volume':'there','rw':[2]}]");
  const std::string host = bench.token("hv", "'role':'host','node':3,'volumes':['given']");
  const auto reassign = [&](const std::string& name, const std::string& members) {
    return bench.outcome(host, "POST VolumesReassign",
                         "[{'volume':'" + name + "'," + members + "}]");
  };
  CHECK(bench.done(host, "GET VolumesList").elements().size() == 2);
  CHECK(reassign("free", "'rw':[3]") == "objectDoesNotExist");
  CHECK(reassign("there", "'ro':[3]") == "objectDoesNotExist");
  CHECK(reassign("here", "'rw':[3]") == "forbidden");
  for (const char* members :
       {"'rw':[2]", "'detach':[2]", "'detach':'all'", "'rw':[3],'force':true"})
    CHECK(reassign("given", members) == "forbidden");
  CHECK(reassign("given", "'rw':[3]") == "ok");
  CHECK(reassign("here", "'detach':[3],'force':true") == "ok");
  CHECK(reassign("here", "'ro':[3]") == "objectDoesNotExist");
  bench.done(bench.first, "POST VolumeDelete/given", "{'onAttached':'detachForce'}");
  bench.done(bench.first, "POST VolumeCreate", TokenBench::volume("given"));
  CHECK(reassign("given", "'rw':[3]") == "objectDoesNotExist");
  bench.agree(map::RevokeKey{3, 1});
  CHECK(bench.outcome(host, "GET VolumesList") == "notAuthorized");
}

TEST_CASE("a driver's token has no side door to the rights of an administrator") {
  TokenBench bench;
  const std::string driver = bench.token("cloud", "'role':'volumes'");
  bench.done(driver, "POST VolumeCreate", TokenBench::volume("a"));
  CHECK(bench.outcome(driver, "POST VolumeDelete/a", "{'now':true}") == "forbidden");
  CHECK(bench.outcome(driver, "POST VolumeCreate", TokenBench::volume("b", ",'tenant':'x'")) ==
        "forbidden");
  for (const std::string bucket :
       {"sites", "site-wishes", "dr", "dr-lock.shop", "volumecare", "sp-settings"})
    CHECK(bench.outcome(driver, "POST MultiCluster/KV/Create/" + bucket) == "forbidden");
  CHECK(bench.outcome(driver, "POST KV/Create/own") == "ok");
  CHECK(bench.outcome(driver, "POST iSCSIConfig",
                      "{'commands':[{'createPortalGroup':{'name':'g'}}]}") == "forbidden");
  bench.done(driver, "POST VolumeFreeze/a", "{'deleteAfter':1}");
  bench.done(driver, "POST SnapshotUpdate/a", "{'deleteAfter':1}");
  bench.world.run_for(std::chrono::minutes(5));
  CHECK(bench.outcome(driver, "GET Snapshot/a") == "ok");
}

}  // namespace sp::mgmt::test
