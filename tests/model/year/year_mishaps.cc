// A year of a store that loses objects silently and archives old ones. Restores run during prunes,
// and policies stop naming the store.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "model/year/year.h"
#include "tools/check/judge.h"

namespace sp::year {

namespace {

constexpr int64_t archived_after_s = 45 * day_s;

std::string cluster_of(const ModelSite& site) {
  return api::location_id(site.cluster.map().cluster.id);
}

}  // namespace

void Year::lose_object(Place& place) {
  auto& objects = backups_->store.objects;
  std::vector<std::string> paths;
  for (const auto& [path, object] : objects)
    if (path.starts_with(cluster_of(*place.site) + "/") && !path.ends_with(".note"))
      paths.push_back(path);
  if (paths.empty()) return;
  const std::string path = paths[random_.below(paths.size())];
  const std::string name = path.ends_with(".zst") ? path : path.substr(path.rfind('/'));
  std::erase_if(objects, [&name](const auto& object) { return object.first.ends_with(name); });
  note(place, path.ends_with(".zst") ? "lose part" : "lose point", {}, path);
}

// The oldest points are those that the prune wants to delete.
void Year::prune_beside_restore(Place& place) {
  const auto restores = backups_->restores();
  std::vector<std::string> ids;
  for (const ListedPoint& point : backups_->listed())
    if (point.cluster == cluster_of(*place.site) && restores.at(point.id).ok() && ids.size() < 4)
      ids.push_back(point.id);
  sites::Report pruned;
  if (ids.empty() || one_in(2)) {
    pruned = backups_->prune(*place.site, {.past_brake = true});
  } else {
    const std::string& id = ids[random_.below(ids.size())];
    must(backups_->restore_during_prune(*place.site, id, pruned), "restore during a prune");
    note(place, "restore during prune", {}, id);
  }
  for (const sites::Outcome& one : pruned.outcomes)
    note(place, "pruned " + one.how, one.status, one.entity + " " + one.label);
  if (note(place, "store prune", pruned.status())) return;
  // The failure raises an alarm, whose advice is to verify.
  if (pruned.status().error().code() == Code::refused)
    must(sites::status_of(backups_->verify(*place.site)), "sp-backup verify");
  else if (pruned.status().error().code() != Code::damaged)
    must(pruned.status(), "sp-backup prune");
}

void Year::check_warnings(Place& place, const std::map<std::string, Status>& restores) {
  const auto facts = check::look_at_care(*place.site);
  if (!facts.ok()) return fail("sp-check: " + facts.error().message());
  std::string warnings;
  for (const check::Verdict& verdict : {judge_care(*facts), judge_sites(*facts)})
    for (const check::Item& item : verdict.items)
      if (item.level != check::Level::ok) warnings += item.text;
  const std::vector<ListedPoint> listed = backups_->listed();
  auto living = machines_at(*place.site);
  std::erase_if(place.backed_up, [&living](MachineId id) { return !living.contains(id); });
  for (const SeenPoint& point : points_at(*place.site)) {
    if (point.received || point.dated || living.erase(point.machine) == 0 || !point.has_policy ||
        calendar_.now_s() - point.time_s >= hour_s)
      continue;
    const auto is_its_backup = [&](const ListedPoint& one) {
      return one.slot == point.slot && machine_of_listed(one) == point.machine &&
             restores.at(one.id).ok();
    };
    if (std::ranges::any_of(listed, is_its_backup))
      place.backed_up.insert(point.machine);
    else if (warnings.find(store_name) != std::string::npos)
      ++tally_["warning for a machine without a backup"];
    else if (place.names_store || place.backed_up.contains(point.machine))
      fail(fmt::format("{} at {} has no backup of {}, and nothing says so", point.label,
                       place.site->name, point.slot));
  }
}

void Year::use_store_with_mishaps() {
  if (one_in(8)) {
    backups_->store.archived_before_s = calendar_.now_s() - archived_after_s;
    note(places_[0], "archive", {});
  }
  for (Place& place : places_) {
    if (!place.timers_run) continue;
    if (one_in(place.names_store ? 12 : 3)) {
      place.names_store = !place.names_store;
      store_policies(place);
      note(place, place.names_store ? "policy names store" : "policy drops store", {});
    }
    if (one_in(5)) lose_object(place);
    const sites::Report report = backups_->run(*place.site);
    must(report.status(), "sp-backup run");
    for (const sites::Outcome& one : report.outcomes)
      note(place, "stored " + one.how, one.status, one.entity + " " + one.label);
    prune_beside_restore(place);
  }
  const auto restores = backups_->restores();
  for (const ListedPoint& point : backups_->listed()) {
    const Status& restored = restores.at(point.id);
    if (restored.ok()) continue;
    ++tally_["marked point"];
    if (!point.is_marked || !stores::is_of_one_object(restored.error()))
      must(restored, fmt::format("{} {} is listed as ok", point.entity, point.slot));
  }
  for (Place& place : places_)
    if (place.timers_run) check_warnings(place, restores);
}

}  // namespace sp::year
