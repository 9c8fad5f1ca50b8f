// Machines with one number, and their owners, through restores, plans and changes of tenants.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include "backup/volumecare/coverage.h"
#include "mgmt/system/departing.h"
#include "mgmt/system/peers.h"
#include "model/year/model_mover.h"
#include "model/year/two_sites.h"
#include "tools/vcctl/verbs.h"

namespace sp::year {
namespace {

constexpr char number_17[] = R"("vmid":"17")";
constexpr char in_office[] = R"("pve-vm":"100","pve-loc":"office")";
constexpr char in_lab[] = R"("pve-vm":"100","pve-loc":"lab")";

Status try_call(ModelSite& site, const std::string& path, const std::string& json = "") {
  return cli::checked(site.cluster.post(path, json));
}

void create_for(TwoSites& sites, ModelSite& site, const std::string& tenant,
                const std::string& volume, const std::string& tags = number_17) {
  if (!site.cluster.map().tenants.contains(tenant))
    sites.post(site, "SpTenantCreate", fmt::format(R"({{"name":"{}"}})", tenant));
  sites.create(site, volume, tags);
  sites.post(site, "SpVolumeSetTenant/" + volume, fmt::format(R"({{"tenant":"{}"}})", tenant));
}

std::string tenant_at(const ModelSite& site, const std::string& volume) {
  const map::Volume* const row = site.cluster.map().find_volume(volume);
  return row == nullptr ? "no volume" : row->tenant;
}

TEST_CASE("a machine without an owner does not move to one that would take it for a new disk") {
  TwoSites sites("tag:app=shop");
  const auto move = [&](const char* name) {
    const VolumeId id = sites.berlin.cluster.map().find_volume(name)->id;
    return cli::checked(move_to_member(sites.berlin.cluster, sites.potsdam.cluster, id, "all"));
  };
  sites.create(sites.berlin, "restored", std::string(in_lab) + R"(,"vc-owner":"0:acme")");
  REQUIRE_EQ(trouble(move("restored")), "");
  sites.pass(std::chrono::hours(1));
  sites.create(sites.berlin, "stranger", in_lab);
  CHECK(fails_with(move("stranger"), "would become one virtual machine"));
}

TEST_CASE("a point that has the machines of two clouds restores only the one that is named") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "office", in_office);
  sites.create(sites.berlin, "lab", in_office);
  const std::string slot = sites.take_points(sites.berlin);
  for (const std::string& call : {std::string("VolumeUpdate/lab"), "SnapshotUpdate/lab@vc-" + slot})
    sites.post(sites.berlin, call, R"({"tags":{"pve-loc":"lab"}})");
  for (const char* const volume : {"office", "lab"}) sites.write(sites.berlin, volume, 2);
  CHECK(fails_with(sites.revert(sites.berlin, "pve-vm=100", slot), "pve-vm=100+pve-loc=lab"));
  std::vector<std::string> deleted;
  SUBCASE("both live") {}
  SUBCASE("it is deleted") { deleted = {"lab"}; }
  SUBCASE("the other is deleted") { deleted = {"office"}; }
  SUBCASE("both are deleted") { deleted = {"lab", "office"}; }
  for (const char* const name : {"lab", "pve-vm=100+pve-loc=lab"}) {
    sites.write(sites.berlin, "lab", 2);
    for (const std::string& volume : deleted)
      if (sites.read(sites.berlin, volume) != 0) sites.post(sites.berlin, "VolumeDelete/" + volume);
    const uint64_t other = sites.read(sites.berlin, "office");
    REQUIRE_EQ(trouble(sites.revert(sites.berlin, name, "latest")), "");
    CHECK(sites.read(sites.berlin, "lab") == 1);
    CHECK(sites.read(sites.berlin, "office") == other);
  }
}

TEST_CASE("a plan follows one of two machines with its number, also into another cloud") {
  TwoSites sites("pve-vm=100");
  sites.create(sites.berlin, "office", in_office);
  sites.send_points(sites.berlin);
  sites.create(sites.berlin, "lab", in_lab);
  sites.write(sites.berlin, "office", 2);
  sites.send_points(sites.berlin);
  CHECK(fails_with(sites.switch_to(sites.rome, sites.berlin), "selects several machines"));
  CHECK(fails_with(sites.fail_over(sites.rome), "selects several machines"));
  sites.set_plan("shop", "pve-vm=100+pve-loc=office");
  SUBCASE("the sites have talked since") { sites.send_points(sites.berlin); }
  SUBCASE("they have not") {}
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "");
  CHECK(sites.read(sites.rome, "office") == 2);
  sites.post(sites.rome, "VolumeUpdate/office", R"({"tags":{"pve-loc":"standby"}})");
  REQUIRE_EQ(trouble(sites.rejoin(sites.berlin)), "");
  CHECK(sites.read(sites.berlin, "office") == 0);
  sites.write(sites.rome, "office", 3);
  sites.switch_to(sites.berlin);
  CHECK(sites.read(sites.berlin, "office") == 3);
  CHECK(sites.read(sites.berlin, "lab") == 1);
  CHECK(sites.read(sites.rome, "lab") == 0);
}

TEST_CASE("a switch is refused before its first change if the other site has an obstacle") {
  TwoSites sites("vmid=17");
  create_for(sites, sites.berlin, "acme", "shop");
  std::string reason;
  SUBCASE("no tenant") { reason = "there is no tenant 'acme'"; }
  SUBCASE("no quota") {
    sites.post(sites.rome, "SpTenantCreate", R"({"name":"acme","maxVolumes":0})");
    reason = "would exceed its quota";
  }
  SUBCASE("another customer") {
    sites.post(sites.rome, "SpTenantCreate", R"({"name":"acme","generation":1})");
    reason = "another customer";
  }
  SUBCASE("the name") {
    create_for(sites, sites.rome, "acme", "shop", "");
    reason = "the name shop is taken";
  }
  SUBCASE("the number") {
    create_for(sites, sites.rome, "beta", "blog");
    reason = "select only vmid=17+tenant=acme";
  }
  const Status refused = sites.switch_to(sites.rome, sites.berlin);
  CHECK_MESSAGE(fails_with(refused, reason), trouble(refused));
  CHECK(sites.berlin.cluster.map().volumes.size() == 1);
  CHECK(tenant_at(sites.berlin, "shop") == "acme");
}

TEST_CASE("a machine comes home to its tenant from a site that could not give it one") {
  TwoSites sites("vmid=17");
  create_for(sites, sites.berlin, "acme", "shop");
  SUBCASE("no tenant") {}
  SUBCASE("no quota") {
    sites.post(sites.rome, "SpTenantCreate", R"({"name":"acme","maxVolumes":0})");
  }
  sites.send_points(sites.berlin);
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "");
  CHECK(tenant_at(sites.rome, "shop").empty());
  sites.create(sites.rome, "added", R"("vmid":"17","vc-policy":"gold")");
  REQUIRE_EQ(trouble(sites.rejoin(sites.berlin)), "");
  sites.switch_to(sites.berlin);
  CHECK(tenant_at(sites.berlin, "shop") == "acme");
  CHECK(tenant_at(sites.berlin, "added") == "acme");
}

TEST_CASE("a rejoin keeps a new machine that has the number of one that has failed over") {
  TwoSites sites("vmid=17");
  sites.create(sites.berlin, "old", number_17);
  sites.send_points(sites.berlin);
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "");
  sites.post(sites.berlin, "VolumeDelete/old");
  sites.create(sites.berlin, "new", number_17);
  REQUIRE_EQ(trouble(sites.rejoin(sites.berlin)), "");
  CHECK(sites.read(sites.berlin, "new") == 1);
}

TEST_CASE("an old copy is restored for the owner that its volume had last") {
  TwoSites sites("tag:app=shop");
  create_for(sites, sites.berlin, "acme", "shop");
  const std::string slot = sites.send_points(sites.berlin);
  sites.post(sites.rome, "SpTenantCreate", R"({"name":"acme"})");
  for (ModelSite* const site : {&sites.berlin, &sites.rome})
    sites.post(*site, "SpTenantCreate", R"({"name":"beta"})");
  sites.post(sites.berlin, "SpVolumeSetTenant/shop", R"({"tenant":"beta"})");
  sites.send_points(sites.berlin);
  REQUIRE_EQ(trouble(sites.revert(sites.rome, "shop", slot)), "");
  CHECK(tenant_at(sites.rome, "shop") == "beta");
}

TEST_CASE("a change of the tenant and an undeletion merge two machines only if asked to") {
  TwoSites sites("tag:app=shop");
  create_for(sites, sites.berlin, "acme", "shop");
  create_for(sites, sites.berlin, "beta", "mail");
  sites.send_points(sites.berlin);
  CHECK(fails_with(try_call(sites.berlin, "SpVolumeSetTenant/mail", R"({"tenant":"acme"})"),
                   "--merge"));
  sites.post(sites.berlin, "VolumeDelete/shop");
  sites.post(sites.berlin, "SpVolumeSetTenant/mail", R"({"tenant":"acme"})");
  CHECK(fails_with(try_call(sites.berlin, "SpVolumeUndelete/shop"), "--merge"));
  sites.post(sites.berlin, "SpVolumeUndelete/shop", R"({"merge":true})");
}

TEST_CASE("points that two members took of two machines in one second stay apart after moves") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "office", in_office);
  sites.create(sites.potsdam, "lab", in_lab);
  const std::string slot = sites.take_points(sites.berlin);
  REQUIRE(sites.take_points(sites.potsdam) == slot);
  ModelCluster &first = sites.berlin.cluster, &second = sites.potsdam.cluster;
  REQUIRE_EQ(
      trouble(cli::checked(move_to_member(second, first, second.map().find_volume("lab")->id, ""))),
      "");
  CHECK(sites.berlin.look()->estate.points.size() == 2);
  REQUIRE_EQ(trouble(cli::checked(
                 move_to_member(first, second, first.map().find_volume("office")->id, ""))),
             "");
  CHECK(sites.read(sites.berlin, "lab@vc-" + slot) == 1);
  CHECK(sites.read(sites.potsdam, "office@vc-" + slot) == 1);
}

TEST_CASE(
    "a volume keeps its points when it joins an OpenStack instance, whatever the others have") {
  TwoSites sites("tag:app=shop");
  sites.create(sites.berlin, "data");
  const std::string entity = sites.berlin.look()->estate.entities.begin()->first;
  const std::string slot = sites.take_points(sites.berlin);
  sites.create(sites.berlin, "root", R"("osvm":"1")");
  sites.post(sites.berlin, "VolumeUpdate/data", R"({"tags":{"osvm":"1"}})");
  CHECK(sites.berlin.look()->estate.entities.size() == 1);
  for (const char* const volume : {"root", "data"}) sites.write(sites.berlin, volume, 2);
  REQUIRE_EQ(trouble(sites.revert(sites.berlin, entity, slot)), "");
  CHECK(sites.read(sites.berlin, "data") == 1);
  CHECK(sites.read(sites.berlin, "root") == 2);
  sites.post(sites.berlin, "VolumeUpdate/root", R"({"tags":{"vc-policy":"no"}})");
  CHECK(sites.berlin.look()->estate.entities.at(entity).policy == "gold");
}

TEST_CASE("the name of an OpenStack volume restores its newest content, and no other volume") {
  TwoSites sites("tag:app=shop");
  ModelSite& site = sites.berlin;
  sites.create(site, "root", R"("osvm":"1")");
  sites.create(site, "data");
  sites.send_points(site);
  sites.post(site, "VolumeUpdate/data", R"({"tags":{"osvm":"1"}})");
  sites.write(site, "data", 2);
  const std::string slot = sites.send_points(site);
  for (const char* const volume : {"root", "data"}) sites.write(site, volume, 3);
  CHECK(fails_with(vcctl::forget(site, {.entity = "data", .point = slot, .yes = true}), "osvm=1"));
  SUBCASE("it is in the instance") {}
  SUBCASE("it has left") { sites.post(site, "VolumeUpdate/data", R"({"tags":{"osvm":""}})"); }
  SUBCASE("it is deleted") { sites.post(site, "VolumeDelete/data"); }
  SUBCASE("the instance has a point without it") {
    sites.post(site, "VolumeDelete/data");
    sites.send_points(site);
  }
  REQUIRE_EQ(trouble(sites.revert(site, "data", "latest")), "");
  CHECK(sites.read(site, "data") == 2);
  CHECK(sites.read(site, "root") == 3);
  sites.post(site, "VolumeUpdate/data", R"({"tags":{"osvm":"1"}})");
  sites.create(site, "new", R"("osvm":"1")");
  CHECK(fails_with(sites.revert(site, "new", slot), "new is not in point"));
  REQUIRE_EQ(trouble(sites.revert(site, "osvm=1", slot)), "");
  CHECK(sites.read(site, "root") == 1);
}

TEST_CASE(
    "a disk that a cloud adds to the machine of a tenant is reverted and fails over with it") {
  TwoSites sites("pve-vm=100");
  create_for(sites, sites.berlin, "acme", "system", in_office);
  sites.post(sites.rome, "SpTenantCreate", R"({"name":"acme"})");
  SUBCASE("with its tags") { sites.create(sites.berlin, "extra", in_office); }
  SUBCASE("from the machine of another tenant") {
    const std::string other = R"("pve-vm":"101","pve-loc":"office")";
    create_for(sites, sites.berlin, "beta", "mail", other);
    sites.create(sites.berlin, "extra", other);
    sites.post(sites.berlin, "VolumeUpdate/extra", R"({"tags":{"pve-vm":"100"}})");
  }
  CHECK(tenant_at(sites.berlin, "extra").empty());
  sites.send_points(sites.berlin);
  sites.write(sites.berlin, "extra", 2);
  REQUIRE_EQ(trouble(sites.revert(sites.berlin, "system", "latest")), "");
  CHECK(sites.read(sites.berlin, "extra") == 1);
  REQUIRE_EQ(trouble(sites.fail_over(sites.rome)), "");
  CHECK(tenant_at(sites.rome, "extra") == "acme");
}

TEST_CASE("a disk that may be of another machine stays apart, and that is reported") {
  TwoSites sites("tag:app=shop");
  create_for(sites, sites.berlin, "acme", "shop");
  create_for(sites, sites.berlin, "beta", "mail");
  create_for(sites, sites.berlin, "acme", "system", in_office);
  sites.create(sites.berlin, "lab", in_lab);
  const auto splits = [&] { return care::splits_of(sites.berlin.look()->estate); };
  CHECK(splits().empty());
  sites.create(sites.berlin, "extra", number_17);
  REQUIRE(splits().size() == 1);
  CHECK(splits()[0].entity == "vmid=17+tenant=-");
  SUBCASE("one machine") {
    sites.post(sites.berlin, "SpVolumeSetTenant/extra", R"({"tenant":"acme"})");
  }
  SUBCASE("two") {
    sites.post(sites.berlin, "VolumeUpdate/extra", R"({"tags":{"vc-apart":"yes"}})");
  }
  CHECK(splits().empty());
}

TEST_CASE("moves from two members that each fit into a third are not both accepted") {
  TwoSites sites("tag:app=shop");
  ModelCluster& to = sites.potsdam.cluster;
  const auto ask = [&](ModelSite& site, bool is_dry_run) {
    ModelCluster& from = site.cluster;
    const mgmt::DepartureWish wish{.volume = from.map().find_volume(site.name)->id,
                                   .to = to.map().cluster.id,
                                   .is_dry_run = is_dry_run};
    const auto plan = mgmt::plan_departure(from.core(), wish, "", from.usage());
    const api::Value question = api::parse_json(api::encode(plan->question)).value();
    return cli::checked(
        to.calendar().wait(mgmt::run_step(to.core(), from.map().cluster.id, "check", question)));
  };
  for (ModelSite* const site : {&sites.berlin, &sites.rome}) {
    sites.create(*site, site->name, R"("vc-policy":"no")");
    site->cluster.write(site->cluster.map().find_volume(site->name)->id, 0, {1, 150 * gib});
    CHECK_EQ(trouble(ask(*site, true)), "");
  }
  CHECK_EQ(trouble(ask(sites.berlin, false)), "");
  CHECK(fails_with(ask(sites.rome, false), "beside the moves under way"));
  to.calendar().world.run_for(std::chrono::minutes(1));  // the first move has never begun
  CHECK_EQ(trouble(ask(sites.rome, false)), "");
}

}  // namespace
}  // namespace sp::year
