#include "model/year/two_sites.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include "backup/volumecare/site_config.h"
#include "model/year/model_mover.h"
#include "model/year/silence.h"
#include "tools/vcctl/verbs.h"

namespace sp::year {

namespace {

constexpr ClusterId berlin_id = 0xbe41, rome_id = 0x403e, potsdam_id = 0x907d;

}  // namespace

std::string trouble(const Status& status) { return status.ok() ? "" : status.error().message(); }

bool fails_with(const Status& status, const std::string& words) {
  return trouble(status).find(words) != std::string::npos;
}

TwoSites::TwoSites(const std::string& selectors, const std::string& groups)
    : berlin(calendar_, remote_, "berlin", "berlin", berlin_id),
      rome(calendar_, remote_, "rome", "rome", rome_id),
      potsdam(calendar_, remote_, "potsdam", "berlin", potsdam_id) {
  for (ModelSite* const site : {&berlin, &rome, &potsdam}) {
    const std::string& other = other_than(*site).name;
    post(*site, "PlacementGroupUpdate/all", R"({"addDisks":[1,2,3]})");
    post(*site, "VolumeTemplateCreate",
         R"({"name":"all","placeAll":"all","replication":1,"minCopies":1,"diskSets":4})");
    const std::string own = site == &berlin && !groups.empty() ? "groups = " + groups + "\n" : "";
    store(*site, care::config_bucket,
          {{care::config_key,
            fmt::format("[volumecare]\nmode = primary_backup\nremote = {}\n{}[template:all]\n"
                        "policy = gold\n[policy:gold]\nevery = 1h\nlast = 100\n",
                        other, own)}});
    const std::string ids =
        site != &rome ? api::location_id(rome_id)
                      : api::location_id(berlin_id) + "\nmembers = " + api::location_id(potsdam_id);
    store(*site, api::sites_bucket,
          {{other, fmt::format("[site:{}]\nid = {}\nvia = pipe\naccept = *\ntemplate = all\n",
                               other, ids)}});
  }
  join_members(berlin.cluster, potsdam.cluster);
  set_plan("shop", selectors);
}

void TwoSites::set_plan(const std::string& name, const std::string& selectors) {
  plan = name;
  const std::string text =
      fmt::format("[plan:{}]\nsites = berlin rome\ngroup.all = {}\n", name, selectors);
  for (ModelSite* const site : {&berlin, &rome}) {
    const Status stored = (Silence(), dr::set_plan(*site, {.plan = name}, text));
    REQUIRE_EQ(trouble(stored), "");
  }
}

void TwoSites::post(ModelSite& site, const std::string& path, const std::string& json) {
  REQUIRE_EQ(trouble(cli::checked(site.cluster.post(path, json))), "");
  site.cluster.settle(true);
}

void TwoSites::store(ModelSite& site, const std::string& bucket, const care::Tags& pairs) {
  REQUIRE_EQ(trouble(site.write(bucket, *site.read(bucket), pairs)), "");
}

void TwoSites::create(ModelSite& site, const std::string& volume, const std::string& tags) {
  post(site, "VolumeCreate",
       fmt::format(R"({{"name":"{}","template":"all","size":4194304,"tags":{{{}}}}})", volume,
                   tags));
  write(site, volume, 1);
}

void TwoSites::write(ModelSite& site, const std::string& volume, uint64_t stamp) {
  const map::Volume* const row = site.cluster.map().find_volume(volume);
  REQUIRE(row != nullptr);
  site.cluster.write(row->id, 0, {stamp});
}

uint64_t TwoSites::read(ModelSite& site, const std::string& name) {
  const map::Volume* const row = site.cluster.map().find_volume(name);
  return row == nullptr ? 0 : site.cluster.first_block_of(row->id).stamp;
}

std::string TwoSites::take_points(ModelSite& at) {
  const auto view = at.look();
  std::string slot;
  for (const auto& [name, entity] : view->estate.entities) {
    care::Take take = care::take_of(view->estate, entity, std::to_string(calendar_.now_s() / 60),
                                    calendar_.now_s());
    REQUIRE_EQ(trouble(at.change(keeper::take_point(take))), "");
    slot = take.slot;
  }
  return slot;
}

Status TwoSites::send(ModelSite& from) {
  SP_TRY(const auto peer, from.dial(other_than(from)));
  SP_CHECK(peer->talk_of_terms());
  return peer->send({}).status();
}

std::string TwoSites::send_points(ModelSite& from) {
  pass(std::chrono::hours(1));
  std::string slot = take_points(from);
  REQUIRE_EQ(trouble(send(from)), "");
  return slot;
}

Status TwoSites::revert(ModelSite& at, const std::string& entity, const std::string& point) {
  const Silence silence;
  Status status = vcctl::revert(at, {.entity = entity, .point = point, .yes = true});
  at.cluster.settle(true);
  return status;
}

Status TwoSites::run(Status (*verb)(vcctl::Cluster&, const dr::Values&), ModelSite& at,
                     dr::Values values) {
  const Silence silence;
  values.plan = plan;
  values.yes = true;
  values.dial = at.dialer(&other_than(at));
  Status status = verb(at, values);
  at.cluster.settle(true);
  return status;
}

Status TwoSites::fail_over(ModelSite& at, dr::Values values) {
  values.fenced = "the test";
  return run(dr::failover, at, std::move(values));
}

Status TwoSites::rehearse(ModelSite& at, dr::Values values) {
  return run(dr::test, at, std::move(values));
}

Status TwoSites::rejoin(ModelSite& at) { return run(dr::rejoin, at, {}); }

Status TwoSites::switch_to(ModelSite& to, ModelSite& at, dr::Values values) {
  values.to = to.name;
  return run(dr::switch_site, at, std::move(values));
}

void TwoSites::switch_to(ModelSite& to) {
  REQUIRE_EQ(trouble(switch_to(to, other_than(to))), "");
  REQUIRE_EQ(trouble(switch_to(to, to)), "");
}

}  // namespace sp::year
