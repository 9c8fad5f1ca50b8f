// sp-dr check and rpo: whether a plan would work, and what it would lose.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/restore.h"
#include "backup/volumecare/times.h"
#include "platform/base/units.h"
#include "tools/dr/backups.h"
#include "tools/dr/hook_trial.h"
#include "tools/dr/other_plans.h"
#include "tools/dr/readiness.h"
#include "tools/dr/verbs.h"

namespace sp::dr {

namespace {

class Checks {
 public:
  void add(const char* what, const std::vector<std::string>& problems, const std::string& well) {
    if (problems.empty()) table.add({std::string(what), std::string("ok"), well});
    for (const std::string& text : problems)
      table.add({std::string(what), std::string("problem"), text});
    count += problems.size();
  }
  void add(const char* what, const Status& status, const std::string& well) {
    add(what, status.ok() ? std::vector<std::string>() : std::vector{status.error().message()},
        well);
  }
  void remark(const char* what, const std::string& text) {
    table.add({std::string(what), std::string("warning"), text});
  }

  cli::Table table{{{"check", "CHECK"}, {"result", "RESULT"}, {"text", "TEXT"}}};
  size_t count = 0;
};

void check_peer(Site& site, Checks& checks) {
  const Ledger& ledger = site.ledger();
  Status status = site.call_peer();
  if (status.ok() && ledger.heard.sum != ledger.plan.sum)
    status =
        Error(Code::failed, fmt::format("{} has {} plan {}: 'sp-dr set' it there", ledger.peer(),
                                        ledger.heard.sum.empty() ? "no" : "another", site.name()));
  if (status.ok() && runs_here(ledger) && ledger.heard.phase != Phase::standby)
    status = Error(Code::failed, ledger.peer() + " does not stand by: 'sp-dr rejoin' there");
  checks.add("site", status, ledger.peer() + " answers, and has the same plan");
  const std::string state = state_text(ledger);
  const std::string text =
      fmt::format("{} here; term {} is {}'s", state, ledger.term.number, ledger.term.site);
  checks.add("term",
             state == "running" || state == "standby" ? Status() : Error(Code::failed, text), text);
}

// A computer without the hook says nothing of the computer that has it.
void check_trial(Site& site, Checks& checks) {
  const Ledger& ledger = site.ledger();
  if (ledger.work.phase != Phase::standby || ledger.plan.vm.empty() ||
      !site.check_hook(ledger.plan.vm).ok())
    return;
  const Status tried = try_hook(site, true);
  if (site.check_vm_hook().ok())
    checks.add("ready", tried, "the hook could start each machine here");
}

Status check_room(Site& site, const Members& members, Checks& checks) {
  SP_TRY(const api::Value templates, site.cluster().get("VolumeTemplatesStatus"));
  std::map<std::string, uint64_t> sizes;
  for (const Member& member : members)
    for (const care::Row& snapshot : member.point->disks())
      sizes[snapshot.template_name] += snapshot.size_bytes;
  for (const api::Value& row : templates.elements()) {
    const auto size = sizes.find(row["name"].text_or_empty());
    if (size == sizes.end()) continue;
    const auto free = static_cast<uint64_t>(row["stored"]["free"].integer_or_zero());
    const std::string text = fmt::format("template {} has {} free for volumes of {}", size->first,
                                         format_size(free), format_size(size->second));
    free < size->second ? checks.remark("room", text) : checks.add("room", Status(), text);
  }
  return {};
}

// The site that runs the plan asks as a switch would.
void remark_objections(Site& site, const Members& members, Checks& checks) {
  const auto heard = site.ask_obstacles(members);
  if (!heard.ok()) return checks.remark("switch", heard.error().message());
  if (!heard->obstacles.empty()) checks.add("switch", heard->obstacles, "");
  for (const auto* const list : {&heard->concerns, &heard->remarks})
    for (const std::string& text : *list) checks.remark("switch", text);
}

void remark_owners(Site& site, const care::Estate& estate, const Members& members, Checks& checks) {
  std::set<map::Owner> owners;
  for (const Member& member : members) owners.insert(care::identity_of(*member.point).owner);
  keeper::Restorer restorer(site.cluster().session(), estate, keeper::Restorer::Purpose::plan);
  for (const map::Owner& owner : owners)
    if (const Status known = restorer.check_owner(owner).take(); !known.ok())
      checks.remark("tenants", known.error().message());
}

void check_test(Site& site, Checks& checks) {
  const Tested tested = tested_of(site);
  const int64_t every_s = site.ledger().plan.test_every_s, age_s = site.now_s() - tested.time_s;
  const std::string text =
      tested.time_s == 0 ? "never tested here: sp-dr test " + site.name()
                         : fmt::format("the last one {}, {} ago",
                                       tested.passed ? "passed" : "failed", care::age_text(age_s));
  if (tested.time_s == 0 && every_s == 0) return checks.remark("test", text);
  const bool well = tested.passed && (every_s == 0 || age_s <= every_s);
  checks.add("test", well ? Status() : Error(Code::failed, text), text);
}

}  // namespace

Status check(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(Site site, Site::open(cluster, v.plan, v.dial));
  const Ledger& ledger = site.ledger();
  Checks checks;
  check_peer(site, checks);
  const bool peer_stands_by = checks.count == 0;
  for (const auto& [key, hook] : {std::pair{"fence", ledger.plan.fence}, {"vm", ledger.plan.vm}}) {
    if (hook.empty())
      checks.remark(key, "there is no hook: that is left to you");
    else
      checks.add(key, key == std::string_view("vm") ? site.check_vm_hook() : site.check_hook(hook),
                 hook + " can be run");
  }
  check_trial(site, checks);
  SP_TRY(const keeper::View view, cluster.look());
  checks.add("points", point_problems(view.estate, ledger, view.now.host_s),
             fmt::format("{} within {}", covers_of(view.estate, ledger).size(),
                         care::age_text(ledger.plan.objective_s)));
  const Members members =
      runs_here(ledger) ? live_members(view.estate, ledger) : choose(view.estate, ledger).members;
  checks.add("policies", policy_problems(view.estate, ledger, members),
             "they send to " + ledger.peer());
  const bool is_at_home = runs_here(ledger) && ledger.is_home();
  SP_TRY(const auto ending, ending_backups(site, view.estate.config, members, !is_at_home));
  for (const std::string& text : ending) checks.remark("backups", text);
  if (const auto unclear = ambiguities(ledger, members); !unclear.empty())
    checks.add("machines", unclear, "");
  if (runs_here(ledger)) {
    // Two plans could bring one machine up at two sites.
    checks.add("plans", shared_members(site.bucket().pairs, ledger, members, false),
               "no machine is in another one");
    if (peer_stands_by) remark_objections(site, members, checks);
  } else {
    remark_owners(site, view.estate, members, checks);
    checks.add("names", obstacles(view.estate, ledger, members), "they are free");
    for (const std::string& text :
         clashes_to_come(view.estate, site.bucket().pairs, ledger, members))
      checks.remark("plans", text);
    SP_CHECK(check_room(site, members, checks));
    check_test(site, checks);
  }
  checks.table.print(cluster.remote().output);
  if (checks.count == 0) return {};
  return Error(Code::transient, fmt::format("plan {} has {} problem{}", site.name(), checks.count,
                                            checks.count == 1 ? "" : "s"));
}

Status rpo(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(const vcctl::Bucket bucket, cluster.read(sites::dr_bucket));
  SP_TRY(const keeper::View view, cluster.look());
  std::multimap<double, std::vector<cli::Cell>, std::greater<>> rows;
  size_t late = 0;
  for (const std::string& name :
       v.plan.empty() ? sites::plans_in(bucket.pairs) : std::vector{v.plan}) {
    SP_TRY(const Ledger ledger, sites::ledger_of(bucket.pairs, name));
    const int64_t objective_s = ledger.plan.objective_s;
    for (const Cover& cover : covers_of(view.estate, ledger)) {
      const int64_t age_s =
          cover.time_s ? std::max<int64_t>(view.now.host_s - *cover.time_s, 0) : -1;
      const std::string state = age_s < 0 ? "none" : age_s > objective_s ? "late" : "ok";
      late += state != "ok" ? 1 : 0;
      const bool for_people = cluster.remote().output.format == cli::Format::table;
      const auto span = [&](int64_t seconds) {
        return !for_people   ? cli::Cell(seconds)
               : seconds < 0 ? "-"
                             : cli::Cell(care::age_text(seconds));
      };
      rows.emplace(age_s < 0 ? 1e18 : static_cast<double>(age_s) / static_cast<double>(objective_s),
                   std::vector<cli::Cell>{name, cover.entity,
                                          runs_here(ledger) ? ledger.peer() : ledger.work.here,
                                          cover.time_s ? care::time_text(*cover.time_s) : "-",
                                          span(age_s), span(objective_s), state});
    }
  }
  cli::Table table({{"plan", "PLAN"},
                    {"entity", "ENTITY"},
                    {"site", "AT"},
                    {"point", "POINT"},
                    {"age", "AGE"},
                    {"objective", "OBJECTIVE"},
                    {"state", "STATE"}});
  for (auto& [urgency, row] : rows) table.add(std::move(row));
  table.print(cluster.remote().output);
  if (late == 0) return {};
  return Error(
      Code::transient,
      fmt::format("{} of {} miss the objective: see 'sp-replicate status'", late, rows.size()));
}

}  // namespace sp::dr
