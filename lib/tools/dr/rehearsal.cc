// sp-dr test: the machines of a plan come up on clones, which get no points and go afterwards.
// The tags of the clones say all that is needed to end a test that was interrupted.
#include <fmt/format.h>

#include <algorithm>

#include "backup/stream/catalogue.h"
#include "backup/volumecare/restore.h"
#include "tools/dr/machines.h"
#include "tools/dr/verbs.h"

namespace sp::dr {

namespace {

constexpr char test_plan_tag[] = "sp-test", test_entity_tag[] = "sp-test-of",
               test_group_tag[] = "sp-test-group";

constexpr char test_label_tag[] = "sp-test-label", test_owner_tag[] = "sp-test-owner",
               test_source_tag[] = "sp-test-source";
constexpr char test_ending[] = "-drtest";

// In the order in which they start.
Result<std::vector<Machine>> test_machines(Site& site) {
  SP_TRY(auto list, site.cluster().call(api::VolumesList{care::row_members()}).take());
  const auto& groups = site.ledger().plan.groups;
  std::map<std::pair<ptrdiff_t, std::string>, Machine> found;
  for (api::ListedVolume& listed : list) {
    const care::Row row = keeper::row_of(std::move(listed));
    if (row.tag(test_plan_tag) != site.name()) continue;
    if (!row.name.ends_with(test_ending)) continue;  // somebody has renamed it, to keep it
    const std::string entity = care::entity_from_tag(row.tag(test_entity_tag));
    const std::string group(row.tag(test_group_tag));
    Machine& machine = found[{std::ranges::find(groups, group) - groups.begin(), entity}];
    machine.entity =
        row.tags.contains(test_label_tag) ? care::entity_from_tag(row.tag(test_label_tag)) : entity;
    machine.group = group;
    machine.was = sites::was_of_volume(row);
    machine.tenant = map::owner_from_tag(row.tag(test_owner_tag)).name;
    if (row.tags.contains(test_source_tag))
      machine.snapshot_ids.emplace_back(row.tag(test_source_tag));
    machine.volumes.push_back(row.name);
    machine.ids.push_back(row.global_id);
  }
  std::vector<Machine> machines;
  machines.reserve(found.size());
  for (auto& [place, machine] : found) machines.push_back(std::move(machine));
  return machines;
}

Status end_test(Site& site) {
  SP_TRY(const std::vector<Machine> machines, test_machines(site));
  SP_CHECK(stop_machines(site, machines, "test", true));
  for (const Machine& machine : machines)
    for (const std::string& id : machine.ids)
      SP_CHECK(site.cluster().change(api::VolumeDelete{.volume = "~" + id, .now = true}));
  return {};
}

Status begin_test(Site& site, const care::Estate& estate, const Members& members, const Values& v) {
  keeper::Restorer restorer(site.cluster().session(), estate, keeper::Restorer::Purpose::rehearsal);
  for (const Member& member : members) {
    care::Tags tags = {{care::tag::policy, care::no_policy},
                       {test_plan_tag, site.name()},
                       {test_entity_tag, care::entity_tag(member.entity)},
                       {test_group_tag, site.ledger().plan.groups[member.group]}};
    if (const Was was = sites::was_of_point(*member.point, site.ledger()); was != Was::unknown)
      tags[sites::was_tag] = was_text(was);
    for (const care::Row& snapshot : member.point->disks()) {
      std::string name = name_here(site.ledger(), snapshot);
      if (name.empty()) name = snapshot.tag(care::tag::volume);
      tags[test_label_tag] =
          care::entity_tag(label_for_hook(estate.config, member.entity, snapshot));
      tags[test_owner_tag] = map::owner_to_tag(care::owner_of(snapshot));
      tags[test_source_tag] = snapshot.global_id;
      SP_CHECK(restorer.create(snapshot, replicate::name_beside(name, test_ending), tags).take());
    }
  }
  SP_TRY(const std::vector<Machine> machines, test_machines(site));
  return start_machines(site, machines, {"test", v.all, v.partial});
}

Status note_test(Site& site, int64_t begun_s, bool passed) {
  api::Json json;
  json.begin_object().key("time").number(begun_s).put_boolean("passed", passed);
  SP_CHECK(site.read());
  return site.write({{"tested." + site.name(), json.end_object().take()}});
}

// Prints the points if it has passed.
Status try_points(Site& site, const Values& v, int64_t begun_s) {
  SP_CHECK(site.check_hook(site.ledger().plan.vm));
  if (!v.dry_run) SP_CHECK(end_test(site));
  SP_TRY(const keeper::View view, site.cluster().look());
  SP_TRY(const Choice choice, choose_as_asked(view.estate, site.ledger(), v));
  if (!v.dry_run) {
    const Status started = begin_test(site, view.estate, choice.members, v);
    const Status ended = v.keep ? Status() : end_test(site);
    if (!started.ok() && !ended.ok()) warn(ended.error().message());
    SP_CHECK(started);
    SP_CHECK(ended);
    SP_CHECK(note_test(site, begun_s, true));
  }
  print_points(
      site, v, choice.members, begun_s,
      fmt::format(
          "plan {} passed its test{}", site.name(),
          v.keep ? fmt::format("; 'sp-dr test {} --end' deletes the clones", site.name()) : ""));
  return {};
}

bool has_points_if_asked(Site& site, const Values& v) {
  if (v.point.empty()) return true;
  const auto view = site.cluster().look();
  if (!view.ok()) return true;
  const Choice choice = choose(view->estate, site.ledger(), v.point, v.gone);
  return !choice.members.empty() && (choice.missing.empty() || v.partial);
}

Status rehearse(Site& site, const Values& v) {
  if (v.end) {
    SP_CHECK(site.check_hook(site.ledger().plan.vm));
    if (!v.dry_run) SP_CHECK(end_test(site));
    print_state(site, v, fmt::format("the test of plan {} is over", site.name()));
    return {};
  }
  const int64_t begun_s = site.now_s();
  Status tried = try_points(site, v, begun_s);
  // That there is no point of the time which somebody has asked for says nothing of the plan.
  if (tried.ok() || v.dry_run || !has_points_if_asked(site, v)) return tried;
  if (const Status noted = note_test(site, begun_s, false); !noted.ok())
    warn(noted.error().message());
  return tried;
}

}  // namespace

Tested tested_of(const Site& site) {
  const auto record = api::parse_json(site.bucket().value("tested." + site.name()));
  if (!record.ok()) return {};
  return {(*record)["time"].integer_or_zero(), (*record)["passed"].boolean_or_false()};
}

Status test(vcctl::Cluster& cluster, const Values& v) {
  SP_TRY(Site site, Site::open(cluster, v.plan));
  // Not the plan's lock: a fail-over does not wait for a test.
  const auto work = [&] { return rehearse(site, v); };
  return v.dry_run ? work() : cluster.locked(work, "dr-test." + site.name());
}

}  // namespace sp::dr
