// sp-dr list, show, set and remove: plans and their terms. And how all verbs print.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/times.h"
#include "tools/cli/text_file.h"
#include "tools/dr/other_members.h"
#include "tools/dr/verbs.h"

namespace sp::dr {

namespace {

bool is_for_programs(Site& site) {
  return site.cluster().remote().output.format == cli::Format::json;
}

std::string test_text(const Site& site) {
  const Tested tested = tested_of(site);
  return tested.time_s == 0 ? "never" : tested.passed ? care::time_text(tested.time_s) : "failed";
}

// A plan that is new here begins in term 1, at its home. One that was removed goes on in its term.
Result<care::Tags> first_records(vcctl::Cluster& cluster, sites::DrPlan plan) {
  SP_TRY(const vcctl::Bucket known, cluster.read(api::sites_bucket));
  const bool first = known.pairs.contains(plan.sites[0]),
             second = known.pairs.contains(plan.sites[1]);
  if (first == second)
    return Error(Code::invalid,
                 fmt::format("sites: one of {} and {} has to be this cluster, and the other one in "
                             "'sp-replicate site list'; {} there",
                             plan.sites[0], plan.sites[1], first ? "both are" : "neither is"));
  Ledger ledger{.term = {1, plan.sites[0]}};
  ledger.work = {plan.sites[first ? 1 : 0], 1, first ? Phase::standby : Phase::running};
  ledger.plan = std::move(plan);
  return care::Tags{term_pair(ledger), work_pair(ledger)};
}

}  // namespace

void print_state(Site& site, const Values& v, const std::string& sentence,
                 const std::string& more) {
  if (!is_for_programs(site)) return fmt::print("{}{}\n", v.dry_run ? "would do: " : "", sentence);
  const Ledger& ledger = site.ledger();
  api::Json json;
  json.begin_object().put("plan", site.name()).put_boolean("dryRun", v.dry_run);
  json.put("here", ledger.work.here)
      .put("owner", ledger.term.site)
      .key("term")
      .number(ledger.term.number);
  json.put("state", state_text(ledger))
      .put("how", ledger.work.how)
      .put("fenced", ledger.work.fenced);
  json.key("begun").number(ledger.work.begun_s).key("ended").number(ledger.work.ended_s);
  std::string text = json.end_object().take();
  if (!more.empty()) text.insert(text.size() - 1, "," + more);
  fmt::print("{}\n", text);
}

void print_points(Site& site, const Values& v, const Members& members, int64_t lost_at_s,
                  const std::string& sentence) {
  cli::Table table({{"entity", "ENTITY"},
                    {"group", "GROUP"},
                    {"point", "POINT"},
                    {"lostMinutes", "MINUTES-LOST"},
                    {"volumes", "VOLUMES"}});
  int64_t most = 0;
  for (const Member& member : members) {
    const int64_t lost = (std::max<int64_t>(lost_at_s - member.point->time_s, 0) + 59) / 60;
    most = std::max(most, lost);
    std::string names;
    for (const care::Row& snapshot : member.point->disks())
      names += (names.empty() ? "" : ",") + name_here(site.ledger(), snapshot);
    table.add({member.entity, site.ledger().plan.groups[member.group],
               care::time_text(member.point->time_s), lost, names});
  }
  const cli::OutputOptions& output = site.cluster().remote().output;
  if (is_for_programs(site))
    return print_state(
        site, v, "", fmt::format(R"("lostMinutes":{},"machines":{})", most, table.format(output)));
  if (!members.empty()) table.print(output);
  if (output.format != cli::Format::table) return;
  const sites::Work& work = site.ledger().work;
  const bool for_real = work.how == "failover" && work.begun_s == lost_at_s;
  const char* const verb = !for_real ? "would be" : most == 1 ? "is" : "are";
  const std::string loss =
      fmt::format("; at most {} minute{} {} lost", most, most == 1 ? "" : "s", verb);
  print_state(site, v, lost_at_s == 0 ? sentence : sentence + loss);
}

Status list(vcctl::Cluster& cluster, const Values&) {
  SP_TRY(const vcctl::Bucket bucket, cluster.read(sites::dr_bucket));
  cli::Table table({{"plan", "PLAN"},
                    {"sites", "SITES"},
                    {"owner", "OWNER"},
                    {"term", "TERM"},
                    {"state", "HERE"},
                    {"tested", "TESTED"}});
  for (const std::string& name : sites::plans_in(bucket.pairs)) {
    const auto site = Site::open(cluster, name);
    if (!site.ok()) {
      warn(site.error().message());
      continue;
    }
    const Ledger& ledger = site->ledger();
    table.add({name, ledger.plan.sites[0] + "," + ledger.plan.sites[1], ledger.term.site,
               ledger.term.number, state_text(ledger), test_text(*site)});
  }
  table.print(cluster.remote().output);
  return {};
}

Status show(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(Site site, Site::open(cluster, v.plan));
  const Ledger& ledger = site.ledger();
  std::string text = site.bucket().value("plan." + v.plan);
  const std::string more =
      fmt::format(R"("tested":"{}","text":{})", test_text(site), cli::json_quoted(text));
  if (!text.ends_with('\n')) text += '\n';
  text += fmt::format("; term {} is {}'s; this is {}: {}; tested: {}", ledger.term.number,
                      ledger.term.site, ledger.work.here, state_text(ledger), test_text(site));
  const bool at_rest = ledger.is_at(Phase::running) || ledger.work.phase == Phase::standby;
  if (state_text(ledger) == "superseded")
    text += fmt::format("\n; go on with: sp-dr rejoin {} --yes", v.plan);
  else if (state_text(ledger) == "offered")
    text += fmt::format("\n; go on with: sp-dr switch {} --to {} --yes", v.plan, ledger.work.here);
  else if (!at_rest)
    text += fmt::format("\n; the {} is not finished: give its command again", ledger.work.how);
  print_state(site, v, text, more);
  return {};
}

Status set(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(const std::string text, cli::read_piped_text(v.file));
  return set_plan(cluster, v, text);
}

Status set_plan(vcctl::Cluster& cluster, const Values& v, const std::string& text) {
  SP_TRY(const sites::DrPlan plan, sites::parse_plan(v.plan, text, v.file));
  SP_CHECK(check_vm_interface(cluster, plan));
  bool differs = true;
  const auto work = [&]() -> Status {
    SP_TRY(const vcctl::Bucket bucket, cluster.read(sites::dr_bucket));
    care::Tags changes = {{"plan." + v.plan, text}}, after = bucket.pairs;
    differs = std::exchange(after["plan." + v.plan], text) != text;
    const auto before = sites::ledger_of(bucket.pairs, v.plan);
    if (before.ok() && before->plan.sites != plan.sites)
      return Error(Code::refused,
                   fmt::format("the sites of a plan stay as they are: 'sp-dr switch' moves it, and "
                               "'sp-dr remove {}' lets you set another",
                               v.plan));
    if (!sites::ledger_of(after, v.plan).ok()) {
      SP_TRY(care::Tags records, first_records(cluster, plan));
      changes.merge(records);
    }
    if (!before.ok()) {
      for (const auto& [key, value] : changes) after[key] = value;
      SP_TRY(Ledger ledger, sites::ledger_of(after, v.plan));
      SP_CHECK(check_no_member_has(cluster, v.plan, ledger.work.here));
      SP_TRY(const sites::Outages outages, outages_of(cluster));
      ledger.heard.outages = outages.count;
      changes.insert(heard_pair(ledger));
    }
    return v.dry_run ? Status() : cluster.write(sites::dr_bucket, bucket, changes);
  };
  SP_CHECK(v.dry_run ? work() : cluster.locked(work, "dr-lock." + v.plan));
  if (cluster.remote().output.format == cli::Format::json)
    fmt::print("{{\"stored\":{},{}}}\n", !v.dry_run, cli::outcome_members(differs, v.dry_run));
  else
    fmt::print("{}plan {} stored\n", v.dry_run ? "would do: " : "", v.plan);
  return {};
}

Status remove(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(const vcctl::Bucket bucket, cluster.read(sites::dr_bucket));
  auto site = Site::open(cluster, v.plan);
  if (!site.ok() && !bucket.pairs.contains("plan." + v.plan)) return site.error();
  care::Tags changes = {
      {"plan." + v.plan, ""}, {"tested." + v.plan, ""}, {sites::trial_key(v.plan), ""}};
  // Volumes and points carry later terms in their tags: those must not begin anew.
  if (!site.ok() || site->ledger().term.number == 1)
    for (const char* record : {"term.", "work.", "heard."}) changes[record + v.plan] = "";
  if (site.ok() && !site->ledger().is_at(Phase::running) &&
      site->ledger().work.phase != Phase::standby)
    return Error(Code::refused,
                 fmt::format("plan {0} is {1} here: finish that first; see 'sp-dr show {0}'",
                             v.plan, state_text(site->ledger())));
  if (!v.dry_run && site.ok()) {
    SP_TRY(const keeper::View view, cluster.look());
    SP_CHECK(site->pin(view.estate, {}, "", false));
  }
  if (!v.dry_run) {
    SP_CHECK(remove_gates(cluster, v.plan));
    SP_CHECK(cluster.write(sites::dr_bucket, bucket, changes));
    SP_CHECK(remove_gates(cluster, v.plan));  // those that a talk has set meanwhile
  }
  if (cluster.remote().output.format == cli::Format::json)
    fmt::print("{{\"removed\":{},{}}}\n", !v.dry_run, cli::outcome_members(true, v.dry_run));
  else
    fmt::print("{}plan {} removed\n", v.dry_run ? "would do: " : "", v.plan);
  return {};
}

}  // namespace sp::dr
