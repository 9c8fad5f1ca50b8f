#include "model/year/two_sites.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include "backup/volumecare/site_config.h"
#include "model/year/silence.h"

namespace sp::year {

namespace {

constexpr ClusterId berlin_id = 0xbe41, rome_id = 0x403e;

}  // namespace

std::string trouble(const Status& status) { return status.ok() ? "" : status.error().message(); }

TwoSites::TwoSites(const std::string& selectors, const std::string& groups)
    : berlin(calendar_, remote_, "berlin", "berlin", berlin_id),
      rome(calendar_, remote_, "rome", "rome", rome_id) {
  for (ModelSite* const site : {&berlin, &rome}) {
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
    store(*site, api::sites_bucket,
          {{other, fmt::format("[site:{}]\nid = {}\nvia = pipe\naccept = *\ntemplate = all\n",
                               other, api::location_id(site == &berlin ? rome_id : berlin_id))}});
  }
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

std::string TwoSites::send_points(ModelSite& from) {
  calendar_.leapt_ms += 3'600'000;
  const auto view = from.look();
  std::string slot;
  for (const auto& [name, entity] : view->estate.entities)
    slot = from.take_now(*view, entity)->slot;
  const auto peer = from.dial(other_than(from));
  REQUIRE_EQ(trouble((*peer)->talk_of_terms()), "");
  REQUIRE_EQ(trouble((*peer)->send({}).status()), "");
  return slot;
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
