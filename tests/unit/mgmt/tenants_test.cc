// Quotas, and how a tenant follows its volumes.
#include <fmt/format.h>
#include "mgmt/requests/safeguard_log.h"
#include "target_rules.h"
#include "token_bench.h"

namespace sp::mgmt::test {

TEST_CASE("a misspelt setting is refused, and one that is stored already can be removed") {
  TokenBench bench;
  const auto set = [&](const std::string& pair) {
    return bench.outcome(bench.first, "POST KV/Set/sp-settings", "{'set':{" + pair + "}}");
  };
  CHECK(set("'safeguards':'wrn'") == "invalidParam");
  CHECK(bench.said == "the setting safeguards is refuse or warn, not 'wrn'");
  CHECK(set("'safeguards':'warn','safegaurds':'warn'") == "invalidParam");
  CHECK(bench.said.find("safeguards, spread-exports") != std::string::npos);
  CHECK(bench.outcome(bench.first, "GET KV/Get/sp-settings/safeguards") != "ok");
  bench.tenant("k8s");
  for (const char* pair : {"'workers.k8s':'many'", "'workers.k9s':'3'", "'default-template':'u'"})
    CHECK_MESSAGE(set(pair) == "invalidParam", pair);
  for (const char* pair :
       {"'safeguards':'refuse'", "'spread-exports':'off'", "'safegaurds':''", "'workers.k8s':'3'",
        "'default-template':'t'", "'default-rules':'driver'"})
    CHECK_MESSAGE(set(pair) == "ok", pair);
}

TEST_CASE("no way of growing passes a quota") {
  TokenBench bench;
  const std::string acme =
      bench.tenant("acme", ",'maxBytes':12288,'maxVolumes':2,'maxSnapshots':1");
  const auto is_over = [&](const std::string& line, const std::string& json = "") {
    return bench.outcome(acme, "POST " + line, json) == "insufficientResources";
  };
  bench.done(acme, "POST VolumeCreate", "{'name':'big','template':'t','size':8192}");
  bench.done(acme, "POST VolumeSnapshot/big", "{'name':'shot'}");
  CHECK(is_over("VolumeCreate", "{'parent':'shot'}"));
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  CHECK(is_over("VolumeUpdate/a", "{'sizeAdd':4096}"));
  CHECK(is_over("VolumeSnapshot/a"));
  CHECK(is_over("VolumeFreeze/a"));
  // As a client would propose it, or a management service with an old map.
  const VolumeId id = bench.row("a").id;
  CHECK(bench.try_to_agree(map::UpdateVolume{.volume = id, .size_bytes = 8192}).error().code() ==
        Code::no_space);
  CHECK(bench.try_to_agree(map::RevertAcross{id, bench.row("shot").id}).error().code() ==
        Code::no_space);
  CHECK_FALSE(bench.try_to_agree(map::UpdateVolume{.volume = id, .tags = {{"sp-test", "1"}}}).ok());

  bench.done(acme, "POST VolumeDelete/big");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("b"));
  CHECK(is_over("VolumeCreate", TokenBench::volume("c")));
  CHECK(bench.said.starts_with("tenant 'acme' would have 3 volumes, and its quota is 2"));
  CHECK(is_over("SpVolumeUndelete/big"));
  bench.done(bench.first, "POST VolumeCreate", TokenBench::volume("gift"));
  CHECK(bench.outcome(bench.first, "POST SpVolumeSetTenant/gift", "{'tenant':'acme'}") ==
        "noSpace");

  bench.done(bench.first, "POST SpTenantUpdate/acme", "{'maxBytes':0}");
  bench.done(acme, "POST VolumeUpdate/a", "{'rename':'renamed'}");
  CHECK(to_json(bench.done(acme, "GET SpWhoAmI")["usage"]) ==
        R"({"bytes":8192,"volumes":2,"snapshots":1})");
}

TEST_CASE("a full quota stops neither recovery points nor moves") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme", ",'maxVolumes':1,'maxSnapshots':0");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(bench.first, "POST VolumeSnapshot/a", "{'name':'point','tags':{'vc-slot':'1'}}");
  CHECK(bench.outcome(acme, "POST SnapshotDelete/point") == "forbidden");
  CHECK(bench.outcome(acme, "POST VolumeSnapshot/a", "{'tags':{'vc-slot':'2'}}") == "forbidden");
  bench.done(acme, "POST VolumeRevert/a", "{'toSnapshot':'point'}");
  const VolumeId id = bench.row("a").id;
  bench.agree(map::MoveVolume{.volume = id, .parent = bench.row("point").id});
  bench.agree(map::BeginPass{id, bench.member.row.moves.at(id).copy});
  CHECK(bench.done(acme, "GET VolumesList").elements().size() == 1);
}

TEST_CASE("only an administrator clones a recovery point beyond the quota, or for no tenant") {
  TokenBench bench;
  bench.agree(map::RaiseFeatureLevel{12});
  const std::string acme = bench.tenant("acme", ",'maxVolumes':1");
  const std::string cloud = bench.token("cloud", "'role':'volumes'");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(acme, "POST VolumeSnapshot/a", "{'name':'shot'}");
  bench.done(bench.first, "POST VolumeSnapshot/a", "{'name':'point','tags':{'vc-slot':'1'}}");
  const auto clone = [&](const std::string& token, const std::string& members) {
    return bench.outcome(token, "POST VolumeCreate", "{" + members + "}");
  };
  CHECK(clone(acme, "'parent':'point'") == "insufficientResources");
  CHECK(clone(cloud, "'parent':'point'") != "ok");
  CHECK(clone(cloud, "'parent':'point','tenant':''") == "forbidden");
  CHECK(clone(bench.first, "'parent':'shot'") == "noSpace");
  CHECK(clone(bench.first, "'parent':'point','tags':{'vc-id':'a.b.1'}") == "noSpace");

  CHECK(clone(bench.first, "'name':'free','parent':'shot','tenant':''") == "ok");
  CHECK(bench.row("free").tenant.empty());
  CHECK(clone(cloud, "'baseOn':'free','tenant':''") == "ok");
  const Value made = bench.done(bench.first, "POST VolumeCreate", "{'name':'b','parent':'point'}");
  CHECK(made["note"].text_or_empty().starts_with("tenant 'acme' is above its quota"));
  CHECK(bench.row("b").tenant == "acme");
  CHECK(bench.outcome(acme, "POST VolumeCreate", TokenBench::volume("c")) ==
        "insufficientResources");
}

TEST_CASE("a revert that could not keep the size within the quota changes nothing") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme", "");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(acme, "POST VolumeSnapshot/a", "{'name':'small'}");
  bench.done(acme, "POST VolumeUpdate/a", "{'size':1048576}");
  bench.member.row.tenants.at("acme").bytes_max = 65536;
  CHECK(bench.outcome(acme, "POST VolumeRevert/a", "{'toSnapshot':'small','revertSize':false}") !=
        "ok");
  CHECK(bench.row("a").size_bytes == 1048576);
}

TEST_CASE("a tenant follows snapshots, clones and the trash, and not its name") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme", ",'prefix':'acme-'");
  bench.done(bench.first, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(bench.first, "POST VolumeSnapshot/a", "{'name':'shot'}");
  bench.done(bench.first, "POST SpVolumeSetTenant/a", "{'tenant':'acme'}");
  bench.done(bench.first, "POST VolumeCreate", "{'name':'clone','parent':'shot'}");
  CHECK(mentions(bench.call("GET", "SpSpaceFigures"), R"("tenant":"acme")"));
  const std::string made = bench.done(acme, "POST VolumeSnapshot/a")["autoName"].text_or_empty();
  bench.done(acme, "POST VolumeDelete/clone");
  bench.done(acme, "POST SpVolumeUndelete/clone");
  bench.done(acme, "POST VolumeDelete/clone");
  bench.done(acme, "POST VolumeDelete/a");
  bench.done(acme, "POST SnapshotDelete/" + made);
  CHECK(bench.outcome(bench.first, "POST SpTenantDelete/acme") == "operationRefused");
  bench.done(acme, "POST SnapshotDelete/shot");
  CHECK(bench.done(acme, "GET SpVolumesDeleted").elements().size() == 4);
  CHECK(bench.outcome(bench.first, "POST SpTenantDelete/acme") == "operationRefused");
  bench.done(bench.first, "POST SpTokenRevoke/acme");
  bench.done(bench.first, "POST SpTenantDelete/acme");
  CHECK(bench.done(bench.tenant("acme"), "GET SpVolumesDeleted").elements().empty());
  CHECK(bench.outcome(acme, "GET VolumesList") == "notAuthorized");
}

TEST_CASE("what is received or tested on top of a tenant's snapshot belongs to no tenant") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(acme, "POST VolumeSnapshot/a", "{'name':'base'}");
  for (const std::string tag : {"sp-receive", "sp-test"}) {
    bench.done(bench.first, "POST VolumeCreate",
               "{'name':'" + tag + "','parent':'base','tags':{'" + tag + "':'1'}}");
    CHECK(bench.row(tag).tenant == "");
  }
}

TEST_CASE("a restored volume takes its earlier points to a new tenant, and leaves old tokens") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme");
  bench.tenant("other");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  for (const auto& [name, born] : {std::pair("own", "5"), {"namesake", "6"}})
    bench.done(
        bench.first, "POST VolumeSnapshot/a",
        fmt::format("{{'name':'{}','tags':{{'vc-volume':'x.b.1','vc-born':'{}'}}}}", name, born));
  bench.done(bench.first, "POST VolumeCreate",
             "{'name':'back','parent':'own','tags':{'vc-id':'x.b.1','vc-born':'5'}}");
  const std::string host =
      bench.token("hv", "'role':'host','node':3,'tenant':'acme','volumes':['back']");
  bench.done(bench.first, "POST SpVolumeSetTenant/back", "{'tenant':'other'}");
  CHECK(bench.row("own").tenant == "other");
  CHECK(bench.row("namesake").tenant == "acme");
  CHECK(bench.outcome(host, "GET Volume/back") == "objectDoesNotExist");
}

TEST_CASE("a tenant keeps to its names, nodes, templates and limits") {
  TokenBench bench;
  bench.done(bench.first, "POST VolumeCreate", TokenBench::volume("base", ",'tags':{'vmid':'7'}"));
  bench.done(bench.first, "POST VolumeSnapshot/base", "{'name':'image'}");
  bench.done(bench.first, "POST VolumeTemplateUpdate/t", "{'iops':100}");
  bench.agree(map::CreateBucket{"volumecare"});
  bench.agree(map::SetBucket{"volumecare", {}, {{"config", "[format]\nversion = 1.0\n"}}});
  const std::string acme =
      bench.tenant("acme", ",'prefix':'acme-','nodes':[2],'templates':['t'],'images':['image']");
  const std::string other = bench.tenant("other");
  bench.done(acme, "POST VolumeCreate", "{'name':'acme-a','parent':'image','tags':{'vmid':'8'}}");
  CHECK(bench.row("acme-a").limits.iops == 100);
  for (const std::string json : {"{'rename':'base'}", "{'iops':'-'}", "{'force':true}",
                                 "{'tags':{'vc-id':'x'}}", "{'tags':{'vmid':'7'}}"})
    CHECK_MESSAGE(bench.outcome(acme, "POST VolumeUpdate/acme-a", json) == "forbidden", json);
  CHECK(bench.outcome(other, "POST VolumeCreate", TokenBench::volume("acme-a")) == "forbidden");
  CHECK(bench.outcome(other, "GET DisksList") == "forbidden");
  CHECK(bench.outcome(bench.first, "POST SpTenantUpdate/other", "{'prefix':'ac'}") ==
        "operationRefused");
  CHECK(bench.outcome(acme, "POST VolumesReassign", "[{'volume':'acme-a','rw':[1]}]") ==
        "forbidden");
  bench.done(acme, "POST VolumesReassign", "[{'volume':'acme-a','rw':[2]}]");
  CHECK(bench.outcome(bench.first, "POST SpVolumeSetTenant/acme-a", "{'tenant':'other'}") ==
        "operationRefused");
  bench.done(bench.first, "POST VolumeTemplateUpdate/t", "{'rename':'fast'}");
  bench.done(acme, "GET VolumeTemplateDescribe/fast");
}

TEST_CASE("a tenant chooses only among its policies, and a second cloud may reuse a number") {
  TokenBench bench;
  bench.agree(map::CreateBucket{"volumecare"});
  bench.agree(
      map::SetBucket{"volumecare", {}, {{"config", "[policy:gold]\nevery = 1d\nlast = 9\n"}}});
  const std::string acme = bench.tenant("acme", ",'policies':['gold']"),
                    beta = bench.tenant("beta");
  CHECK(bench.outcome(bench.first, "POST SpTenantUpdate/acme", "{'policies':['golf']}") ==
        "objectDoesNotExist");
  bench.done(acme, "POST VolumeCreate",
             TokenBench::volume("a", ",'tags':{'vc-policy':'gold','pve-vm':'100','pve-loc':'a'}"));
  CHECK(bench.outcome(acme, "POST VolumeUpdate/a", "{'tags':{'vc-policy':'no'}}") == "forbidden");
  bench.done(beta, "POST VolumeCreate",
             TokenBench::volume("b", ",'tags':{'vc-policy':'no','pve-vm':'100','pve-loc':'b'}"));
  CHECK(bench.outcome(beta, "POST VolumeUpdate/b", "{'tags':{'pve-loc':'a'}}") == "forbidden");
}

TEST_CASE("a former tenant's host keeps a volume or its snapshot only if that is asked for") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme", ",'nodes':[2]");
  bench.tenant("beta");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(acme, "POST VolumeSnapshot/a", "{'name':'shot'}");
  const char* use = "[{'volume':'a','rw':[2]}]";
  SUBCASE("the volume") {}
  SUBCASE("its snapshot") { use = "[{'snapshot':'shot','ro':[2]}]"; }
  bench.done(acme, "POST VolumesReassign", use);
  const auto give = [&](const char* json) {
    return bench.outcome(bench.first, "POST SpVolumeSetTenant/a", json);
  };
  CHECK(give("{'tenant':'beta'}") == "operationRefused");
  CHECK(give("{'tenant':''}") == "operationRefused");
  CHECK(give("{'tenant':'','keepAccess':true}") == "ok");
  CHECK(give("{'tenant':'beta'}") == "operationRefused");
  CHECK(give("{'tenant':'acme'}") == "ok");
}

TEST_CASE("a safeguard warns by the setting, and the status shows it for a day") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme", ",'nodes':[2]");
  bench.tenant("beta");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(acme, "POST VolumesReassign", "[{'volume':'a','rw':[2]}]");
  const std::string give = "POST SpVolumeSetTenant/a";
  CHECK(bench.outcome(bench.first, give, "{'tenant':''}") == "operationRefused");
  CHECK(bench.said.find("'sp-kv set sp-settings safeguards warn'") != std::string::npos);
  bench.done(bench.first, "POST KV/Set/sp-settings", "{'set':{'safeguards':'warn'}}");
  const auto findings_after = [&](int64_t hours) {
    Findings findings;
    find_safeguard_events(bench.member.row, bench.api->core().time_ms() + hours * 3'600'000,
                          findings);
    return findings.all();
  };
  CHECK(bench.outcome(bench.first, give, "{'tenant':'beta'}") == "operationRefused");
  CHECK(findings_after(0).empty());
  const std::string note = bench.done(bench.first, give, "{'tenant':''}")["note"].text_or_empty();
  CHECK(note.ends_with("tenant 'acme' could still use it"));
  REQUIRE(findings_after(23).size() == 1);
  CHECK(findings_after(23)[0].text == note);
  CHECK(findings_after(25).empty());
}

TEST_CASE("a tenant does not become the owner of a disk by its tags, or by those of a clone") {
  TokenBench bench;
  const auto create = [&](const std::string& token, const std::string& name, const char* number) {
    bench.done(
        token, "POST VolumeCreate",
        TokenBench::volume(name, fmt::format(",'tags':{{'pve-loc':'a','pve-vm':'{}'}}", number)));
    return bench.row(name).tags.contains("vc-owner");
  };
  create(bench.tenant("acme"), "bait", "100");
  CHECK(!create(bench.first, "disk", "100"));

  create(bench.first, "system", "101");
  bench.done(bench.first, "POST SpTenantCreate", "{'name':'beta'}");
  bench.done(bench.first, "POST SpVolumeSetTenant/system", "{'tenant':'beta'}");
  REQUIRE(create(bench.first, "extra", "101"));
  bench.done(
      bench.first, "POST VolumeCreate",
      fmt::format("{{'name':'copy','baseOn':'extra','tags':{{'pve-vm':'102','vc-owner':'{}'}}}}",
                  bench.row("extra").tags.at("vc-owner")));
  CHECK(!bench.row("copy").tags.contains("vc-owner"));
}

TEST_CASE("one tenant cannot take all places for requests that wait") {
  TokenBench bench;
  const std::string acme = bench.tenant("acme", ",'nodes':'all'");
  bench.done(acme, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(acme, "POST VolumesReassign", "[{'volume':'a','rw':[2]}]");
  for (size_t i = 0; i < limits::api_waits_max; ++i)
    bench.api->handle(TokenBench::request_of(acme, "GET ClientConfigWait/2"),
                      [](const Response&) {});
  CHECK(bench.outcome(acme, "GET ClientConfigWait/3") == "tooManyRequests");
  CHECK(bench.outcome(bench.tenant("other", ",'nodes':'all'"), "GET ClientConfigWait/3") == "ok");
}

TEST_CASE("a tenant that floods the trash pushes out its own volumes") {
  TokenBench bench;
  bench.done(bench.tenant("acme"), "POST VolumeCreate", TokenBench::volume("a"));
  map::Map map = bench.member.row;
  constexpr VolumeId of_other = 100, end = of_other + 16384;
  for (VolumeId id = of_other; id < end; ++id) {
    map.volumes[id] = {.id = id, .tenant = id == of_other ? "" : "acme"};
    map.trash[id] = {id, "", id, 0};
  }
  REQUIRE(apply_really(map, map::TrashVolume{bench.row("a").id, end, 0}).ok());
  CHECK(map.trash.contains(of_other));
  CHECK_FALSE(map.trash.contains(of_other + 1));
}

}  // namespace sp::mgmt::test
