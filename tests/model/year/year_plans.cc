// Switches, fail-overs and rejoins. Whatever becomes of them, the machines run at exactly one site,
// and their points flow.
#include <fmt/format.h>

#include <algorithm>

#include "model/year/year.h"

namespace sp::year {

namespace {

constexpr uint64_t calls_of_a_switch_max = 8;

std::set<MachineId> all_machines_at(const ModelSite& site) {
  std::set<MachineId> all;
  for (const auto& some : {machines_at(site), guests_at(site)})
    for (const auto& [machine, volumes] : some) all.insert(machine);
  return all;
}

std::string plan_state_at(ModelSite& site, const std::string& plan) {
  const auto opened = dr::Site::open(site, plan);
  return opened.ok() ? dr::state_text(opened->ledger()) : opened.error().message();
}

}  // namespace

// A day passes. Yields the machines that get a point, which arrives at the other site.
std::set<MachineId> Year::send_next_points(Place& place) {
  calendar_.leapt_ms += 1000 * every_s;
  const int64_t begun_s = calendar_.now_s();
  run_care(place);
  judge(place);
  run_replication(place);
  judge(other_than(place));
  std::set<MachineId> arrived;
  for (const SeenPoint& point : points_at(*other_than(place).site))
    if (point.received && point.time_s >= begun_s) arrived.insert(point.machine);
  calendar_.leapt_ms += 2000;
  return arrived;
}

Year::Standing Year::standing_of(Place& owner) {
  return {send_next_points(owner), all_machines_at(*owner.site),
          all_machines_at(*other_than(owner).site)};
}

void Year::check_as_before(Place& owner, const std::string& plan, const Standing& before) {
  const std::string states =
      plan_state_at(*owner.site, plan) + " and " + plan_state_at(*other_than(owner).site, plan);
  if (states != "running and standby") return fail("after a refusal the sites are " + states);
  const Standing now = standing_of(owner);
  if (now.here != before.here || now.there != before.there)
    fail("after a refusal the sites have other machines");
  if (!std::ranges::includes(now.flowing, before.flowing))
    fail("after a refusal the points of a machine do not arrive");
}

// The link breaks at some call, and stays broken for this command.
dr::DialPeer Year::fragile_dialer(Place& from) {
  const auto calls_left = std::make_shared<uint64_t>(random_.below(calls_of_a_switch_max));
  return [calls_left, works = from.site->dialer(other_than(from).site.get()),
          fails = from.site->dialer(nullptr)](vcctl::Cluster& cluster, const std::string& site) {
    if (*calls_left == 0) return fails(cluster, site);
    --*calls_left;
    return works(cluster, site);
  };
}

// True: the plan runs at the other site. The administrator takes back what can be taken back.
bool Year::switch_plan(Place& from, const std::string& what, dr::Values values) {
  Place& to = other_than(from);
  const Standing before = standing_of(from);
  const dr::DialPeer dial = from.site->dialer(to.site.get());
  values.to = to.site->name;
  values.yes = true;
  values.dial = one_in(3) ? fragile_dialer(from) : dial;
  if (!note(from, what, dr::switch_site(*from.site, values))) {
    values.dial = dial;
    const std::string state = plan_state_at(*from.site, values.plan);
    values.abort = state == "stopping";
    if (state != "running")
      must(dr::switch_site(*from.site, values), "a switch neither ends nor goes back");
    if (values.abort) note(from, "abort switch", {});
    if (values.abort || state == "running") {
      check_as_before(from, values.plan, before);
      return false;
    }
  }
  values.dial = to.site->dialer(from.site.get());
  must(dr::switch_site(*to.site, values), "the plan was handed over, and runs nowhere");
  return wrong_.empty();
}

// True: the plan runs at the other site, and this one has rejoined.
bool Year::fail_plan_over(Place& from, const std::string& what, const std::string& plan) {
  Place& to = other_than(from);
  const Standing before = standing_of(from);
  dr::Values values{.plan = plan, .fenced = "the model", .yes = true};
  values.dial = to.site->dialer(from.site.get());
  const bool has_failed_over = note(to, what, dr::failover(*to.site, values));
  values.dial = from.site->dialer(to.site.get());
  if (!has_failed_over) {
    if (dr::rejoin(*from.site, values).ok()) fail("the site that runs a plan has rejoined");
    check_as_before(from, plan, before);
    return false;
  }
  dr::Values fragile = values;
  if (one_in(2)) fragile.dial = from.site->dialer(nullptr);
  if (!note(from, "rejoin", dr::rejoin(*from.site, fragile)))
    must(dr::rejoin(*from.site, values), "a rejoin does not end");
  return wrong_.empty();
}

}  // namespace sp::year
