// What administrators do with policies, disks and plans, and what happens to their sites.
#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "backup/volumecare/site_config.h"
#include "mgmt/planning/views.h"
#include "model/year/year.h"
#include "tools/dr/verbs.h"

namespace sp::year {

namespace {

constexpr char plan_name[] = "shop";
// Writes of clients stop a little above this.
constexpr uint64_t fill_percent_max = 95;
constexpr uint64_t ballast_fill_percent = 75;

struct PlanMachine {
  std::vector<Content> contents;
  std::vector<uint64_t> iops;
  bool operator==(const PlanMachine&) const = default;
};

PlanMachine plan_machine_at(const ModelSite& site) {
  PlanMachine found;
  for (auto& [machine, volumes] : machines_at(site)) {
    if (api::tag_of(*volumes[0], "vmid") != plan_number) continue;
    std::ranges::sort(volumes, {}, &map::Volume::name);
    for (const map::Volume* const volume : volumes) {
      found.contents.push_back(site.cluster.content_of(volume->id));
      found.iops.push_back(volume->limits.iops);
    }
  }
  return found;
}

}  // namespace

void Year::edit_policy(Place& place) {
  constexpr std::array<int64_t, 3> spans_s = {0, 10 * day_s, 40 * day_s};
  place.gold = {static_cast<uint32_t>(1 + random_.below(4)),
                static_cast<uint32_t>(2 * random_.below(3)), spans_s[random_.below(3)],
                spans_s[random_.below(3)], one_in(2)};
  partner_of(place).gold = place.gold;
  for (Place* const member : {&place, &partner_of(place)}) {
    member->template_name = member->template_now;
    store_policies(*member);
  }
  note(place, "edit policy", {},
       fmt::format("last {} monthly {} after-delete {}d, remote {}d{}", place.gold.last,
                   place.gold.monthly, place.gold.after_delete_s / day_s,
                   place.gold.remote_after_delete_s / day_s, place.gold.has_tier ? ", tier" : ""));
}

// Nobody thinks of the policies.
void Year::rename_template(Place& place) {
  const std::string name = fmt::format("fast{}", ++name_last_);
  const auto renamed = place.site->cluster.post("VolumeTemplateUpdate/" + place.template_now,
                                                fmt::format(R"({{"rename":"{}"}})", name));
  if (!note(place, "rename template", cli::checked(renamed), name)) return;
  place.template_now = name;
  store_site(place);
}

void Year::toggle_timers(Place& place) {
  place.timers_run = !place.timers_run || one_in(2);
  note(place, place.timers_run ? "timers run" : "timers stop", {});
}

void Year::toggle_link(Place& place) {
  link_is_up_ = !link_is_up_ || one_in(2);
  note(place, link_is_up_ ? "link is up" : "link is down", {});
}

// Volumes without a policy stand for the bulk of the data. They and the disks are moved around.
void Year::reshape(Place& place) {
  ModelCluster& cluster = place.site->cluster;
  const std::string name = fmt::format("bulk-{}", random_.below(4));
  const map::Volume* const bulk = cluster.map().find_volume(name);
  const std::string group = one_in(2) ? "fast" : "slow";
  const uint64_t disk = 1 + random_.below(disk_count);
  const uint64_t before = cluster.final_fill_percent();
  if (bulk == nullptr) {
    const std::string json =
        fmt::format(R"({{"name":"{}","template":"{}","size":{},"tags":{{"vc-policy":"no"}}}})",
                    name, group == "fast" ? place.template_now : "slow", 200 * gib);
    if (!cluster.post("VolumeCreate", json).ok()) return;
    const VolumeId id = cluster.map().find_volume(name)->id;
    for (uint64_t bytes = 20 * gib + random_.below(100) * gib;; bytes /= 2) {
      cluster.write(id, 0, {1, bytes / limits::object_bytes * limits::object_bytes});
      if (cluster.final_fill_percent() <= std::max(before, ballast_fill_percent)) break;
    }
    return;
  }
  const auto [what, call, json] = std::array<std::array<std::string, 3>, 4>{{
      {"move bulk", "SpVolumeMove/" + name,
       fmt::format(R"({{"template":"{}"}})",
                   bulk->template_name == "slow" ? place.template_now : "slow")},
      {"remove disk", "PlacementGroupUpdate/" + group, fmt::format(R"({{"rmDisks":[{}]}})", disk)},
      {"add disk to group", "PlacementGroupUpdate/" + group,
       fmt::format(R"({{"addDisks":[{}]}})", disk)},
      {"delete bulk", "VolumeDelete/" + name, R"({"now":true})"},
  }}[std::min<uint64_t>(random_.below(7) / 2, 3)];
  note(place, what, cli::checked(cluster.post(call, json)), call + " " + json);
  if (const uint64_t after = cluster.final_fill_percent();
      after > fill_percent_max && after > before)
    fail(fmt::format("'{}' was accepted, and fills a disk to {} %", what, after));
}

void Year::store_plan(Place& place) {
  const std::string text =
      "[plan:shop]\nsites = berlin rome\nobjective = 2d\ngroup.all = tag:app=shop\n";
  must(dr::set_plan(*place.site, {.plan = plan_name}, text), "sp-dr set");
}

// Null while the sites disagree, or one of them is on its way.
Year::Place* Year::owner_of_plan() {
  Place* owner = nullptr;
  for (Place& place : std::span(places_).first(2)) {
    const auto site = dr::Site::open(*place.site, plan_name);
    if (!site.ok()) return nullptr;
    const std::string state = dr::state_text(site->ledger());
    if (state == "standby") continue;
    if (state != "running" || owner != nullptr) return nullptr;
    owner = &place;
  }
  return owner;
}

void Year::switch_over(Place& /*place*/) {
  Place* const from = owner_of_plan();
  if (from == nullptr || !link_is_up_) return;
  Place& to = other_than(*from);
  const PlanMachine before = plan_machine_at(*from->site);
  if (switch_plan(*from, "switch", {.plan = plan_name}) && plan_machine_at(*to.site) != before)
    fail("the machine of the plan has other data or limits after a switch");
}

// The site is set up again from its saved configuration, so its volume ids begin at 1 again.
void Year::destroy(Place& place) {
  if (with_customers_) return;
  if (index_of(place) == 2) return;  // it is destroyed with the first member
  Place& other = other_than(place);
  const bool ran_plan = owner_of_plan() == &place;
  note(place, "destroy", {});
  oracle_.note_loss(*place.site);
  oracle_.note_loss(*partner_of(place).site);
  dr::Values values{.plan = plan_name, .fenced = "the model", .yes = true, .gone = true};
  values.dial = other.site->dialer(nullptr);
  if (ran_plan) {
    std::vector<SeenPoint> points = points_at(*other.site);
    std::erase_if(points, [](const SeenPoint& one) {
      return one.dated || one.label != std::string("vmid=") + plan_number;
    });
    if (note(other, "fail over", dr::failover(*other.site, values))) {
      const MachineId last = std::ranges::max(points, {}, &SeenPoint::time_s).machine;
      if (!machines_at(*other.site).contains(last))
        fail(fmt::format("a fail-over has not brought machine {} up", last));
    }
  }
  calendar_.leapt_ms += 1000 * hour_s;
  build_site(index_of(place));
  // It hears who has the plan.
  values.dial = place.site->dialer(other.site.get());
  values.alone = true;
  (void)dr::gate(*place.site, values);
  (void)dr::rejoin(*place.site, values);
}

}  // namespace sp::year
